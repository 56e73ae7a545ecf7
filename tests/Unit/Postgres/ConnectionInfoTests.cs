namespace PgCluster.Tests.Unit.Postgres;

public sealed class ConnectionInfoTests
{
    [Theory]
    [InlineData("", "")]
    [InlineData("host=a port=1", "host=a port=1")]
    [InlineData(" host = 'a'  port='1' ", "host=a port=1")]
    [InlineData("""password='it\'s a \\ secret'""", """password='it\'s a \\ secret'""")]
    [InlineData("user=a\\ b", "user='a b'")]
    [InlineData("options=''", "options=''")]
    [InlineData("postgresql://a:1,b/c", "dbname=c")]
    [InlineData(
        "postgres://repl:s%40cret@[::1]:5433/?sslmode=verify-full&application_name=pg02",
        "user=repl password='s@cret' sslmode=verify-full application_name=pg02")]
    [InlineData("postgresql:///?ssl=true", "sslmode=require")]
    public void The_libpq_format_is_parsed_and_written(string text, string written) =>
        Assert.Equal(written, ConnectionInfo.TryParse(text)!.ToString());

    [Theory]
    [InlineData("host")]
    [InlineData("host='open")]
    [InlineData("=a")]
    public void Malformed_text_parses_to_null(string text) => Assert.Null(ConnectionInfo.TryParse(text));

    [Fact]
    public void With_replaces_adds_and_removes_keywords()
    {
        var info = ConnectionInfo.TryParse("host=a sslmode=verify-full hostaddr=1.2.3.4 host=b")!;
        Assert.Equal("b", info["host"]);
        Assert.Equal("host=c sslmode=verify-full", info.With("host", "c").With("hostaddr", "").ToString());
        Assert.Equal("host=a b=1", ConnectionInfo.Empty.With("host", "a").With("b", "1").ToString());
    }

    [Fact]
    public void Comparison_ignores_order_and_quoting()
    {
        var info = ConnectionInfo.TryParse("host=a port='5432'")!;
        Assert.True(info.SameAs(ConnectionInfo.TryParse("port=5432 host='a'")!));
        Assert.False(info.SameAs(ConnectionInfo.TryParse("port=5432 host=a sslmode=require")!));
        Assert.False(info.SameAs(ConnectionInfo.TryParse("port=5433 host=a")!));
    }
}
