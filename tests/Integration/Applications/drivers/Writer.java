import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;

/** Writer URL THREADS FIRST_STATEMENT PAUSE_MS: commits through HikariCP until standard input ends. DriverWriters.cs has the output. */
public class Writer {
    public static void main(String[] args) throws Exception {
        var config = new HikariConfig();
        config.setJdbcUrl(args[0]);
        config.setPassword(System.getenv("PGPASSWORD"));
        config.setValidationTimeout(500);
        var pool = new HikariDataSource(config);
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            int writer = i;
            new Thread(() -> write(pool, writer, args[2], Long.parseLong(args[3]))).start();
        }

        System.in.read();
        Runtime.getRuntime().halt(0);
    }

    private static void write(HikariDataSource pool, int writer, String firstStatement, long pauseMs) {
        for (int number = 1; ; number++) {
            long delayMs = 50;
            try (var connection = pool.getConnection();
                 var insert = connection.prepareStatement("INSERT INTO driver_writes VALUES ('Jdbc', ?, ?) RETURNING inet_server_addr() || ':' || inet_server_port()")) {
                connection.setAutoCommit(false);
                if (number == 1) {
                    connection.createStatement().execute(firstStatement);
                }

                insert.setInt(1, writer);
                insert.setInt(2, number);
                var row = insert.executeQuery();
                row.next();
                var server = row.getString(1);
                connection.commit();
                System.out.println("ok " + writer + " " + number + " " + server);
                delayMs = pauseMs;
            } catch (SQLException e) {
                System.out.println("error " + e.getSQLState() + " " + e.getMessage().replace('\n', ' '));
            }

            java.util.concurrent.locks.LockSupport.parkNanos(delayMs * 1_000_000);
        }
    }
}
