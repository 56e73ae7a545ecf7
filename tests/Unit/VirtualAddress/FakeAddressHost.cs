using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Tests.Unit.VirtualAddress;

internal sealed class FakeAddressHost : IAddressHost
{
    public bool HasAddress { get; set; }

    public string[] Clients { get; set; } = [];

    /// <summary>Whether another host answers at the address; null if the attempt fails.</summary>
    public bool? IsAnswered { get; set; } = false;

    public bool IsBroken { get; set; }

    /// <summary>True while the host is so slow that it drops every request with a time limit.</summary>
    public bool IsStalled { get; set; }

    public Func<bool, bool> CallbackSucceeds { get; set; } = _ => true;

    public ProbeResult Login { get; set; } = new(ProbeOutcome.Queried);

    public List<string> Calls { get; } = [];

    public int Count(string call) => Calls.Count(one => one == call);

    public bool IsAssigned() => HasAddress;

    public Task CheckAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task<bool> HoldAsync(TimeSpan? within, CancellationToken cancellationToken)
    {
        var isDone = !IsStalled || within is null;
        Note(isDone ? "hold" : "dropped");
        HasAddress |= isDone;
        return Task.FromResult(isDone);
    }

    public Task<bool> ReleaseAsync(CancellationToken cancellationToken)
    {
        Note("release");
        var hadAddress = HasAddress;
        HasAddress = false;
        return Task.FromResult(hadAddress);
    }

    public Task RetireAsync(CancellationToken cancellationToken) => Note("retire");

    public string[] ListClients() => Clients;

    public Task CloseClientsAsync(CancellationToken cancellationToken) => Note("close");

    public Task ResetAsync(IReadOnlyCollection<string> clients, CancellationToken cancellationToken) =>
        Note(string.Join(' ', clients.Prepend("reset")));

    public Task<bool> AnswersAsync(CancellationToken cancellationToken) =>
        IsAnswered is { } answer ? Task.FromResult(answer) : Task.FromCanceled<bool>(new(canceled: true));

    public Task RunCallbackAsync(bool holds, CancellationToken cancellationToken)
    {
        Calls.Add(holds ? "acquired" : "released");
        return CallbackSucceeds(holds) ? Task.CompletedTask : throw new PgClusterException(Reason.InvalidConfiguration, "exit code 1");
    }

    public Task<string?> TryAsClientAsync(CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    public Task<string?> FindCertificateFaultAsync(CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    public Task<ProbeResult> LogInAsync(CancellationToken cancellationToken) => Task.FromResult(Login);

    private Task Note(string call)
    {
        Calls.Add(IsBroken ? throw new PgClusterException(Reason.InvalidConfiguration, "not permitted") : call);
        return Task.CompletedTask;
    }
}
