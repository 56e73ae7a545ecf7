namespace PgCluster.Tests.Unit.MajorUpgrade;

public sealed class BinDirectoryTests
{
    [Theory]
    [InlineData("15/bin", "18/bin", true)]
    [InlineData("pg15/lib64/bin", "pg18/lib64/bin", true)]
    [InlineData("pgsql-15/bin/", "pgsql-18/bin/", true)]
    [InlineData("15/bin", "17/bin", false)]
    [InlineData("pg15.4/bin", "pg18.4/bin", false)]
    [InlineData("2015/bin", "2018/bin", false)]
    public void The_major_version_in_the_path_is_replaced_by_that_of_the_data(string configured, string installed, bool isFound)
    {
        var root = Directory.CreateTempSubdirectory();
        try
        {
            File.WriteAllText(Path.Combine(root.CreateSubdirectory(installed).FullName, "postgres"), "");

            Assert.Equal(
                $"{root.FullName}/{(isFound ? installed : configured)}", PostgresBinaries.Find(18, $"{root.FullName}/{configured}"));
        }
        finally
        {
            root.Delete(recursive: true);
        }
    }
}
