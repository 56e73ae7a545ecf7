using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class HostLocaleTests
{
    [Theory]
    [InlineData("en_US.UTF-8", "(en_US.UTF-8, en_US, UTF-8)")]
    [InlineData("en_US.utf8", "(en_US.UTF-8, en_US, UTF-8)")]
    [InlineData("en_US", "(en_US, en_US, ISO-8859-1)")]
    [InlineData("en_IN.utf8", "(en_IN, en_IN, UTF-8)")]
    [InlineData("de_DE.iso885915@euro", "(de_DE@euro, de_DE@euro, ISO-8859-15)")]
    [InlineData("../en_US.UTF-8", "")]
    public void A_locale_is_found_in_any_spelling(string locale, string found) => Assert.Equal(
        found, $"{HostLocale.Find(locale, "de_DE@euro ISO-8859-15\nen_IN UTF-8\nen_US.UTF-8 UTF-8\nen_US ISO-8859-1\n")}");
}
