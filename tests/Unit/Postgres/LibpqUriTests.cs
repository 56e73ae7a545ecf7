using Npgsql;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class LibpqUriTests
{
    [Theory]
    [InlineData("postgresql://", "localhost", 5432, null, null)]
    [InlineData("postgres://db", "db", 5432, null, null)]
    [InlineData("postgresql://app@db:6432/shop", "db", 6432, "app", "shop")]
    [InlineData("postgresql://app:s3cret@db/shop", "db", 5432, "app", "shop")]
    [InlineData("postgresql://a%40b:x%3Ay@db:1/s%2Fp", "db", 1, "a@b", "s/p")]
    [InlineData("postgresql://[::1]:6432/shop", "::1", 6432, null, "shop")]
    [InlineData("postgresql://[::1]/shop", "::1", 5432, null, "shop")]
    [InlineData("postgresql:///shop?host=%2Frun%2Fpg&port=6000&user=app", "/run/pg", 6000, "app", "shop")]
    [InlineData("postgresql://%2Frun%2Fpg/shop", "/run/pg", 5432, null, "shop")]
    [InlineData("postgresql://[fe80::1%25lo]:1/shop", "fe80::1%lo", 1, null, "shop")]
    [InlineData("postgresql://[fe80::1%2525]:1/shop", "fe80::1%25", 1, null, "shop")]
    [InlineData("host=db port=1 dbname='Shop v2' user=app", "db", 1, "app", "Shop v2")]
    [InlineData("postgresql://db/shop?hostaddr=127.0.0.2", "127.0.0.2", 5432, null, "shop")]
    [InlineData(
        "postgresql://db/shop?connect_timeout=0&gssencmode=disable&keepalives=1&target_session_attrs=read-write&client_encoding=UTF8", "db",
        5432, null, "shop")]
    public void Parts_are_read(string text, string host, int port, string? user, string? database)
    {
        var uri = LibpqUri.Parse(text);

        Assert.Equal((host, port, user, database), (uri.Host, uri.Port, uri.User, uri.Database));
        Assert.Equal(uri.ToString(), LibpqUri.Parse(uri.ToUri()).ToString());
    }

    [Fact]
    public void Parameters_are_read()
    {
        var uri = LibpqUri.Parse(
            "postgresql://app@db/shop?sslmode=verify-full&sslrootcert=%2Fca.pem&sslcert=c.pem&sslkey=k.pem&application_name=till%201&"
                + "connect_timeout=7&password=p%26q");

        var variables = uri.ToVariables();
        Assert.Equal(
            ("verify-full", "/ca.pem", "c.pem", "k.pem", "p&q"),
            (variables["PGSSLMODE"], variables["PGSSLROOTCERT"], variables["PGSSLCERT"], variables["PGSSLKEY"], variables["PGPASSWORD"]));
        Assert.Equal(("till 1", TimeSpan.FromSeconds(7)), (uri.ApplicationName, uri.ConnectTimeout));
    }

    [Theory]
    [InlineData("mysql://db", "postgresql://")]
    [InlineData("Host=db;Password=hidden", "postgresql://")]
    [InlineData("postgresql://app:hidden@db:port/shop", "port")]
    [InlineData("postgresql://app:hidden@db:0/shop", "port")]
    [InlineData("postgresql://app:hidden@db:65536/shop", "port")]
    [InlineData("postgresql://app:hidden@a,b:x/shop", "port")]
    [InlineData("postgresql://app:hid@den@db/shop", "%40")]
    [InlineData("postgresql://app:hidden%@db/shop", "'%'")]
    [InlineData("postgresql://app:hidden%4@db/shop", "'%'")]
    [InlineData("postgresql://app:hidden@[::1/shop", "']'")]
    [InlineData("postgresql://app:hidden@[::1]x/shop", "']'")]
    [InlineData("postgresql://app:hidden@db/shop/more", "%2F")]
    [InlineData("postgresql://app:hidden@db/shop#x", "%23")]
    [InlineData("postgresql://app:hidden@db/shop?sslmode", "name=value")]
    [InlineData("postgresql://app:hidden@db/shop?sslmode=maybe", "sslmode")]
    [InlineData("postgresql://app:hidden@db/shop?sslmode=prefer&sslmode=allow", "sslmode is specified more than once")]
    [InlineData("postgresql://app:hidden@db/shop?target_session_attrs=standby", "target_session_attrs")]
    [InlineData("postgresql://app:hidden@db/shop?gssencmode=require", "gssencmode")]
    [InlineData("postgresql://app:hidden@db/shop?sslcrl=revoked.pem", "sslcrl")]
    [InlineData("postgresql://app:hidden@db/shop?sslrootcert=system&sslmode=require", "verify-full")]
    [InlineData("postgresql://app:hidden@db/shop?sslnegotiation=direct", "sslmode=require")]
    [InlineData("host=a,b port=1,2,3 password=hidden", "differ in length")]
    [InlineData("host=db;password=hidden", "postgresql://")]
    [InlineData("postgresql://app:hidden@db/shop?connect_timeout=soon", "connect_timeout")]
    [InlineData("postgresql://app:hidden@db/shop?require_auth=md5,!none", "require_auth")]
    [InlineData("postgresql://app:hidden@db/shop?require_auth=md5,", "require_auth")]
    [InlineData("postgresql://app:hidden@db/shop?require_auth=oauth", "oauth")]
    public void An_unsupported_URI_is_refused_without_revealing_secrets(string text, string named)
    {
        var error = Assert.Throws<PgClusterException>(() => LibpqUri.Parse(text));

        Assert.Equal(Reason.InvalidArgument, error.Reason);
        Assert.Contains(named, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hid", error.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("postgresql://app:hidden@db:6432/shop", "db:6432/shop")]
    [InlineData("postgresql://app@db:6432?password=hidden", "db:6432/app")]
    public void ToString_shows_only_host_port_and_database(string text, string expected) =>
        Assert.Equal(expected, LibpqUri.Parse(text).ToString());

    [Theory]
    [InlineData("postgresql://a:1,[::1],%2Ftmp:3/shop", "host='a,::1,/tmp' port='1,5432,3'")]
    [InlineData("host=a,b port=7", "host='a,b' port='7,7'")]
    [InlineData("host=a,b hostaddr=,127.0.0.2", "host='a,127.0.0.2' port='5432,5432'")]
    public void Multiple_hosts_round_trip_and_select_the_primary(string text, string expected) => Assert.StartsWith(
        $"{expected} target_session_attrs='read-write'", LibpqUri.Parse(LibpqUri.Parse(text).ToUri()).ToConnectionInfo("x"),
        StringComparison.Ordinal);

    [Fact]
    public void Security_parameters_round_trip_and_reach_the_driver()
    {
        var written =
            LibpqUri.Parse("postgresql://db/shop?sslrootcert=system&channel_binding=require&sslnegotiation=direct&options=-c%20a.b%3D1")
                .ToUri();

        var settings = LibpqUri.Parse(written).ToConnectionString();

        Assert.Equal(
            (SslMode.VerifyFull, null, ChannelBinding.Require, SslNegotiation.Direct, "-c a.b=1"),
            (settings.SslMode, settings.RootCertificate, settings.ChannelBinding, settings.SslNegotiation, settings.Options));
    }

    [Theory]
    [InlineData("PGSSLCRL", "hidden.pem")]
    [InlineData("PGSSLCRLDIR", "hidden")]
    [InlineData("PGREQUIREPEER", "hidden")]
    [InlineData("PGGSSENCMODE", "require")]
    [InlineData("PGSSLCERTMODE", "require")]
    [InlineData("PGSSLMINPROTOCOLVERSION", "TLSv1.3")]
    [InlineData("PGSSLMAXPROTOCOLVERSION", "TLSv1.2")]
    [InlineData("PGTARGETSESSIONATTRS", "standby")]
    [InlineData("PGSSLMODE", "hidden")]
    [InlineData("PGPORT", "hidden")]
    public void A_variable_that_cannot_be_honoured_is_refused_by_name(string variable, string value)
    {
        var environment = new LibpqEnvironment(name => name == variable ? value : null, "/nonexistent");

        var message = Assert.Throws<PgClusterException>(() => LibpqUri.Parse("postgresql://db/shop", environment)).Message;

        Assert.Contains(variable, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Values_from_the_environment_appear_in_the_URI_and_the_connection_string()
    {
        var variables = new Dictionary<string, string> { ["PGPORT"] = "6", ["PGSSLMODE"] = "verify-full", ["PGPASSWORD"] = "hidden" };

        var uri = LibpqUri.Parse("postgresql://app@db/shop", new LibpqEnvironment(variables.GetValueOrDefault, "/nonexistent"));

        Assert.Equal("postgresql://app@db:6/shop?sslmode=verify-full", uri.ToUri());
        Assert.Equal("host='db' port='6' user='app' dbname='shop' application_name='x' sslmode='verify-full'", uri.ToConnectionInfo("x"));
    }

    [Fact]
    public void Windows_uses_files_under_AppData()
    {
        var windows = new LibpqEnvironment(_ => null, "AppData", IsWindows: true);

        Assert.Equal(
            ["AppData/postgresql/pgpass.conf", "AppData/postgresql/.pg_service.conf", "AppData/postgresql/root.crt"],
            [windows.PasswordFile, windows.ServiceFile, windows.InFolder("root.crt")]);
    }

    [Theory]
    [InlineData("postgresql://app@inner/shop", "hidden")]
    [InlineData("postgresql://other@inner/shop", null)]
    public void An_alternative_address_inherits_the_password_only_for_the_same_role(string other, string? password) =>
        Assert.Equal(password, LibpqUri.Parse("postgresql://app:hidden@db/shop").ReachedBy(other).ToConnectionString().Password);
}
