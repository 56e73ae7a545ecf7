using System.Net;
using System.Net.Sockets;
using System.Text;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Features.Notifications;

namespace PgCluster.Adapters.Notifications;

/// <summary>Posts JSON to a URL. No error names any part of the URL, or quotes the answer, which may repeat it.</summary>
internal static class WebhookSender
{
    /// <param name="sent">Called when the request is being sent. From then on, the receiver may act on it.</param>
    public static async Task<Delivery> PostAsync(
        NotificationConfig receiver, string body, Action sent, TimeProvider time, CancellationToken cancellationToken)
    {
        var file = receiver.UrlFile;
        if (!Uri.TryCreate(ConfiguredFile.ReadAllLines(file).FirstOrDefault(), UriKind.Absolute, out var url)
            || url is not ({ Scheme: "https" } or { Scheme: "http", IsLoopback: true }))
        {
            return new(
                DeliveryStatus.Temporary,
                $"the first line of {file} is not an https:// URL; http:// is allowed only for loopback addresses");
        }

        using var handler = new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = !url.IsLoopback };
        if (receiver.CaFile.Length > 0)
        {
            handler.SslOptions = GrpcCertificates.ForClient(new(receiver.CaFile, null, null));
        }

        using var http = new HttpMessageInvoker(handler);
        using var content = new JsonBody(body, sent);
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = content };
        request.Headers.Add("User-Agent", "pgcluster");
        if (url.UserInfo.Length > 0)
        {
            request.Headers.Authorization =
                new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(url.UserInfo))));
        }

        try
        {
            using var answer = await http.SendAsync(request, cancellationToken);
            return Classify(answer, file, time);
        }
        catch (HttpRequestException e)
        {
            var cause = e.GetBaseException() is SocketException socket ? socket.SocketErrorCode.ToString() : e.HttpRequestError.ToString();
            return new(
                content.IsSent ? DeliveryStatus.Unknown : DeliveryStatus.Temporary,
                $"the receiver did not respond ({cause}); check the URL in {file}, the network route and the trusted CA (ca_file)");
        }
    }

    private static Delivery Classify(HttpResponseMessage answer, string file, TimeProvider time)
    {
        var code = (int)answer.StatusCode;
        var wait = answer.Headers.RetryAfter;
        return code switch
        {
            >= 200 and < 300 => Delivery.Done,
            408 or 425 or 429 or >= 500 => new(DeliveryStatus.Temporary, $"the receiver returned HTTP {code}; it is overloaded or failing")
            {
                // A date is counted from the receiver's own clock.
                RetryAfter = wait?.Delta ?? (wait?.Date - (answer.Headers.Date ?? time.GetUtcNow())),
            },
            400 or 413 or 415 or 422 => new(DeliveryStatus.Rejected, $"the receiver returned HTTP {code}; check the receiver's type"),
            _ => new(DeliveryStatus.Denied, $"the receiver returned HTTP {code}; check the URL in {file} and the receiver's type"),
        };
    }

    private sealed class JsonBody(string json, Action sent) : StringContent(json, Encoding.UTF8, "application/json")
    {
        public bool IsSent { get; private set; }

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            IsSent = true;
            sent();
            return base.SerializeToStreamAsync(stream, context, cancellationToken);
        }
    }
}
