using System.Net;
using System.Net.Mail;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Notifications;

namespace PgCluster.Adapters.Notifications;

/// <summary>Posts, mails or runs a program. Secrets are read for each message, so that new ones need no restart.</summary>
internal sealed class NotificationSender(TimeProvider time) : INotificationSender
{
    public async Task<string?> SendAsync(NotificationConfig receiver, ClusterEvent happened, CancellationToken cancellationToken)
    {
        using var over = new TimeLimit(receiver.Timeout, time, cancellationToken);
        var body = NotificationText.Body(receiver.Type, happened);
        try
        {
            return await (receiver.Type switch
            {
                NotificationType.Mail => MailAsync(receiver, NotificationText.Title(happened), body, over.Token),
                NotificationType.Program => RunAsync(receiver.Command, body, over.Token),
                _ => PostAsync(receiver.UrlFile, body, over.Token),
            }).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"not done within {DurationText.Format(receiver.Timeout)}; look at the receiver, or raise its timeout";
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    // No error names any part of the URL, or quotes the answer, which may repeat it.
    private static async Task<string?> PostAsync(string file, string body, CancellationToken cancellationToken)
    {
        if (!Uri.TryCreate(File.ReadLines(file).FirstOrDefault(), UriKind.Absolute, out var url) || url is not ({ Scheme: "https" } or { Scheme: "http", IsLoopback: true }))
        {
            return $"the first line of {file} is no https:// URL; http:// is for this machine only";
        }

        using var handler = new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = !url.IsLoopback, ActivityHeadersPropagator = null };
        using var http = new HttpMessageInvoker(handler);
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new StringContent(body, Encoding.UTF8, "application/json") };
        request.Headers.Add("User-Agent", "pgcluster");
        if (url.UserInfo.Length > 0)
        {
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(url.UserInfo))));
        }

        try
        {
            using var answer = await http.SendAsync(request, cancellationToken).ConfigureAwait(false);
            return answer.IsSuccessStatusCode ? null : $"the answer is HTTP {(int)answer.StatusCode}; check the URL in {file}, and the receiver's type";
        }
        catch (HttpRequestException e)
        {
            var cause = e.GetBaseException() is SocketException socket ? socket.SocketErrorCode.ToString() : e.HttpRequestError.ToString();
            return $"no answer ({cause}); check the URL in {file}, and that this host reaches and trusts it";
        }
    }

    private static async Task<string?> MailAsync(NotificationConfig receiver, string subject, string body, CancellationToken cancellationToken)
    {
        // =?utf-8?...?= in a subject would be decoded, perhaps to a line break.
        using var mail = new MailMessage { From = new(receiver.From), Subject = subject.Replace("=?", "= ?", StringComparison.Ordinal), Body = body.ReplaceLineEndings("\r\n"), BodyEncoding = Encoding.UTF8 };
        mail.Headers.Add("Auto-Submitted", "auto-generated");
        mail.Headers.Add("Message-ID", $"<{Guid.NewGuid():n}@{mail.From.Host}>");
        foreach (var address in receiver.To)
        {
            mail.To.Add(address);
        }

        using var client = new SmtpClient(receiver.Server!.Host, receiver.Server.Port)
        {
            EnableSsl = receiver.Starttls,
            Credentials = receiver.User.Length == 0 ? null : new NetworkCredential(receiver.User, SecretFile.ReadOrEmpty(receiver.PasswordFile)),
        };
        try
        {
            await client.SendMailAsync(mail, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (e is SmtpException or AuthenticationException or FormatException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return $"{receiver.Server} did not take the mail: {e.GetBaseException().Message}";
        }
    }

    // What the program wrote is not quoted: it may hold the program's own secrets.
    private async Task<string?> RunAsync(ConfigList<string> command, string input, CancellationToken cancellationToken)
    {
        var result = await ProgramRunner.RunAsync(new(command[0], [.. command.Skip(1)]) { Input = input }, Timeout.InfiniteTimeSpan, time, cancellationToken).ConfigureAwait(false);
        return result.ExitCode == 0 ? null : $"{command[0]} ended with exit code {result.ExitCode}; run it as the agent's user to see why";
    }
}
