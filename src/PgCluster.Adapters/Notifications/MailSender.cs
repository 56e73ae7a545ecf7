using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using MailKit;
using MailKit.Net.Smtp;
using MailKit.Security;
using MimeKit;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Features.Notifications;

namespace PgCluster.Adapters.Notifications;

/// <summary>One SMTP session for one message.</summary>
internal sealed class MailSender(NotificationConfig receiver) : SmtpClient
{
    private static readonly TimeSpan LookupLimit = TimeSpan.FromSeconds(1);

    private string _loginNote = "";

    /// <param name="sent">Called after the recipients are sent, and before the message is.</param>
    public static async Task<Delivery> SendAsync(
        NotificationConfig receiver, string subject, string body, Action sent, TimeProvider time, CancellationToken cancellationToken)
    {
        using var session = new MailSender(receiver)
        {
            // A company's CA often publishes no list that a database host can reach.
            CheckCertificateRevocation = false,
            Timeout = System.Threading.Timeout.Infinite,
            LocalDomain = receiver.HeloName.Length > 0
                ? receiver.HeloName
                : await FindFullNameAsync(time, cancellationToken),
        };
        var delivery = await session.DeliverAsync(subject, body, sent, cancellationToken);

        // A server's answer may have several lines.
        return delivery with { Error = delivery.Error?.ReplaceLineEndings(" ") };
    }

    protected override SslClientAuthenticationOptions GetSslClientAuthenticationOptions(
        string host, RemoteCertificateValidationCallback remoteCertificateValidationCallback)
    {
        // Without MailKit's callback, which accepts the certificates of some large providers whatever ca_file says.
        var options = receiver.CaFile.Length > 0 ? GrpcCertificates.ForClient(new(receiver.CaFile, null, null)) : new();
        options.TargetHost = host;
        return options;
    }

    /// <summary>Null when the host has no full name.</summary>
    private static async Task<string?> FindFullNameAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        try
        {
            var name = Dns.GetHostName();
            if (!name.Contains('.', StringComparison.Ordinal))
            {
                var lookup = Dns.GetHostEntryAsync(name, cancellationToken);
                name = (await lookup.WaitAsync(LookupLimit, time, cancellationToken)).HostName;
            }

            return name.Contains('.', StringComparison.Ordinal) && !name.StartsWith("localhost", StringComparison.Ordinal) ? name : null;
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            return null;
        }
    }

    private static MailboxAddress Mailbox(string text)
    {
        // The same parser as for the configuration.
        var address = new System.Net.Mail.MailAddress(text);
        return new(address.DisplayName, address.Address);
    }

    private static bool IsTemporary(SmtpStatusCode code) => (int)code < 500;

    private async Task<Delivery> DeliverAsync(string subject, string body, Action sent, CancellationToken cancellationToken)
    {
        var server = receiver.Server!;
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        MailRequest? request = null;
        try
        {
            using var mail = Compose(subject, body);
            request = new MailRequest(mail, sent);
            var security = receiver switch
            {
                { UsesImplicitTls: true } => SecureSocketOptions.SslOnConnect,
                { Starttls: true } => SecureSocketOptions.StartTls,
                _ => SecureSocketOptions.None,
            };
            await socket.ConnectAsync(server.Host, server.Port, cancellationToken);

            // A host without a full name sends its address, as RFC 5321 asks. Strict servers refuse a short name.
            var local = ((IPEndPoint)socket.LocalEndPoint!).Address;
            LocalDomain ??= (local.IsIPv4MappedToIPv6 ? local.MapToIPv4() : local).ToString();
            await ConnectAsync(socket, server.Host, server.Port, security, cancellationToken);
            await LogInAsync(cancellationToken);
            await SendAsync(request, cancellationToken);
        }
        catch (AuthenticationException e)
        {
            // The answer is not quoted: it may repeat the login.
            var isTemporary = e.InnerException is SmtpCommandException answer && IsTemporary(answer.StatusCode);
            return isTemporary
                ? new(DeliveryStatus.Temporary, $"{server} is temporarily unable to authenticate {receiver.User}")
                : new(DeliveryStatus.Denied,
                    $"{server} refused the login of {receiver.User}; check the receiver's user option and the password in "
                        + $"{receiver.PasswordFile}");
        }
        catch (SmtpCommandException) when (request is { AreAllRefused: true })
        {
            // Denied rather than Rejected: the server may accept the same recipients from another host.
            var isTemporary = request.Refused.Any(r => IsTemporary(r.Answer.StatusCode));
            return new(isTemporary ? DeliveryStatus.Temporary : DeliveryStatus.Denied, Refusals(request));
        }
        catch (SmtpCommandException e)
        {
            DeliveryStatus status;
            if (IsTemporary(e.StatusCode))
            {
                status = DeliveryStatus.Temporary;
            }
            else if (e.ErrorCode == SmtpErrorCode.MessageNotAccepted)
            {
                status = DeliveryStatus.Rejected;
            }
            else
            {
                status = DeliveryStatus.Denied;
            }

            return new(status, $"{server} did not accept the mail: {(int)e.StatusCode} {e.Message}{_loginNote}");
        }
        catch (SslHandshakeException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new(DeliveryStatus.Temporary,
                $"the TLS handshake with {server} failed: {e.GetBaseException().Message}; check ca_file and implicit_tls");
        }
        catch (Exception e) when (e is NotSupportedException or ServiceNotAuthenticatedException or FormatException)
        {
            return new(DeliveryStatus.Denied, $"{server} did not accept the mail: {e.Message}{_loginNote}");
        }
        catch (Exception e) when (e is ProtocolException or SocketException or IOException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException($"the connection to {server} failed: {e.Message}", e);
        }

        // The mail is delivered even if QUIT fails.
        await DisconnectAsync(quit: true, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return request.Refused.Count == 0
            ? Delivery.Done
            : new(DeliveryStatus.Partial, $"{Refusals(request)}; the mail was sent to the other recipients")
            {
                Deferred = [.. request.Refused.Where(r => IsTemporary(r.Answer.StatusCode)).Select(r => r.Address)],
            };
    }

    private async Task LogInAsync(CancellationToken cancellationToken)
    {
        if (receiver.User.Length == 0)
        {
            return;
        }

        if (!Capabilities.Contains(SmtpCapability.Authentication))
        {
            // The server may relay for this host without a login.
            _loginNote = "; the server does not offer authentication";
            return;
        }

        await AuthenticateAsync(receiver.User, SecretFile.ReadOrEmpty(receiver.PasswordFile), cancellationToken);
    }

    private MimeMessage Compose(string subject, string body)
    {
        var from = Mailbox(receiver.From);
        var mail = new MimeMessage
        {
            // =?utf-8?...?= in a subject would be decoded, perhaps to a line break.
            Subject = subject.Replace("=?", "= ?", StringComparison.Ordinal),
            MessageId = $"{Guid.NewGuid():n}@{from.Domain}",
            Body = new TextPart("plain") { Text = body },
        };
        mail.From.Add(from);

        // MailKit sends each encoded address once, and MailRequest counts the answers.
        mail.To.AddRange(receiver.To.Select(Mailbox).DistinctBy(to => to.GetAddress(idnEncode: true), StringComparer.OrdinalIgnoreCase));
        mail.Headers.Add("Auto-Submitted", "auto-generated");
        return mail;
    }

    private string Refusals(MailRequest request)
    {
        var addresses = request.Refused.Select(r => $"{r.Address} ({(int)r.Answer.StatusCode} {r.Answer.ResponseText})");
        return $"{receiver.Server} refused {string.Join(", ", addresses)}{_loginNote}";
    }
}
