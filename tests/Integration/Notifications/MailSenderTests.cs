using PgCluster.Adapters.Notifications;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Notifications;

namespace PgCluster.Tests.Integration.Notifications;

/// <summary>Single mails to a server on loopback.</summary>
public sealed class MailSenderTests
{
    private bool _isSent;

    [Fact]
    public async Task Two_spellings_of_a_domain_are_one_recipient()
    {
        using var server = new MailReceiver();

        var delivery = await SendAsync(server, "dba@bücher.test", "dba@xn--bcher-kva.test");

        Assert.Equal(DeliveryStatus.Delivered, delivery.Status);
        Assert.Single(server.Got, line => line.StartsWith("RCPT", StringComparison.Ordinal));
        Assert.True(_isSent);
    }

    [Fact]
    public async Task A_refusal_of_several_lines_is_reported_in_one()
    {
        using var server = new MailReceiver
        {
            Refuse = line => line.StartsWith("RCPT", StringComparison.Ordinal) ? "550-no such\r\n550 user" : null,
        };

        var delivery = await SendAsync(server, "left@example.org");

        Assert.EndsWith("refused left@example.org (550 no such user)", delivery.Error, StringComparison.Ordinal);
    }

    private Task<Delivery> SendAsync(MailReceiver server, params string[] recipients)
    {
        var receiver = new NotificationConfig
        {
            Name = "mail",
            Server = new("127.0.0.1", server.Port),
            Starttls = false,
            HeloName = "pg01.example.org",
            From = "pgcluster@example.org",
            To = [.. recipients],
        };
        return MailSender.SendAsync(
            receiver, "subject", "body", () => _isSent = true, TimeProvider.System, TestContext.Current.CancellationToken);
    }
}
