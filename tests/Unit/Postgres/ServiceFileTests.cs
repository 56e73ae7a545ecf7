namespace PgCluster.Tests.Unit.Postgres;

public sealed class ServiceFileTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public ServiceFileTests()
    {
        File.WriteAllLines(
            _file,
            ["[shop]", "# the till", " host=a,b ", "port=6", "port=7", "dbname=shop", "user=ann", "password=hid=den", "[bad]", "hidden"]);
        Environment.SetEnvironmentVariable("PGSERVICEFILE", _file);
    }

    [Theory]
    [InlineData("service=shop", "postgresql://ann@a:6,b:6/shop")]
    [InlineData("dbname=other service=shop", "postgresql://ann@a:6,b:6/other")]
    [InlineData("postgresql://bob@c?service=shop", "postgresql://bob@c:6/shop")]
    public void A_service_supplies_omitted_parameters(string text, string expected) =>
        Assert.Equal((expected, "hid=den"), (LibpqUri.Parse(text).ToUri(), LibpqUri.Parse(text).FindPassword()));

    [Theory]
    [InlineData("service=bad", "line 10 of")]
    [InlineData("service=sho", "'sho' is not defined in")]
    public void An_error_names_the_file_without_quoting_its_content(string text, string named)
    {
        var message = Assert.Throws<PgClusterException>(() => LibpqUri.Parse(text)).Message;

        Assert.Contains($"{named} {_file}", message, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", message, StringComparison.Ordinal);
    }

    public void Dispose()
    {
        Environment.SetEnvironmentVariable("PGSERVICEFILE", null);
        File.Delete(_file);
    }
}
