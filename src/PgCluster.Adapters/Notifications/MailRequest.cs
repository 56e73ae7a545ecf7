using MailKit.Net.Smtp;
using MimeKit;

namespace PgCluster.Adapters.Notifications;

/// <summary>A message, and the server's answers for its recipients. A refused one does not keep it from the others.</summary>
/// <param name="sent">Called when the server has answered for every recipient, and has accepted at least one.</param>
internal sealed class MailRequest(MimeMessage message, Action sent) : SmtpSendRequest(message)
{
    private readonly List<(string Address, SmtpResponse Answer)> _refused = [];
    private int _accepted;

    public IReadOnlyList<(string Address, SmtpResponse Answer)> Refused => _refused;

    public bool AreAllRefused => _accepted == 0 && _refused.Count > 0;

    public override void OnRecipientAccepted(MailboxAddress recipient, SmtpResponse response)
    {
        _accepted++;
        NoteLastRecipient();
    }

    public override void OnRecipientNotAccepted(MailboxAddress recipient, SmtpResponse response)
    {
        _refused.Add((recipient.Address, response));
        NoteLastRecipient();
    }

    private void NoteLastRecipient()
    {
        if (_accepted > 0 && _accepted + _refused.Count == Message.To.Count)
        {
            sent();
        }
    }
}
