namespace PgCluster.Tests.Unit.Model;

public sealed class RemedyTests
{
    [Theory]
    [InlineData(Reason.LockHeld, null, "Wait for ann.")]
    [InlineData(Reason.LockHeld, "Use -Force.", "Use -Force.")]
    [InlineData(Reason.NeedsOperator, null, null)]
    public void A_wrapped_error_keeps_its_remedy_while_the_reason_is_the_same(Reason reason, string? own, string? expected)
    {
        var cause = new PgClusterException(Reason.LockHeld, "held") { Remedy = "Wait for ann." };

        Assert.Equal(expected, new PgClusterException(reason, "pg01: held", cause) { Remedy = own }.Remedy);
    }
}
