using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class LoginTimeoutTests
{
    [Theory]
    [InlineData(60, CheckStatus.Failed)]
    [InlineData(120, CheckStatus.Passed)]
    [InlineData(0, CheckStatus.Passed)]
    public void The_pause_of_an_upgrade_must_fit_into_the_login_timeout(int seconds, CheckStatus status)
    {
        var pooler = SampleView.Sound().Poolers[0].Pooler with
        {
            Settings = new() { QueryWaitTimeoutSeconds = 120, ClientLoginTimeoutSeconds = seconds },
        };

        Assert.Equal(status, new PauseForecast([pooler]).Check(expected: 70, isFinal: true).Status);
    }
}
