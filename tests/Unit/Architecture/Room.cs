namespace PgCluster.Tests.Unit.Architecture;

/// <summary>A room is a project of src/, with what it may use. See the table "Projects" of docs/contributing/architecture.md.</summary>
/// <param name="Project">Name of the project and of its folder.</param>
/// <param name="Assembly">Name of its assembly.</param>
/// <param name="Rooms">The projects that it may reference.</param>
/// <param name="Packages">The packages it may have at run time.</param>
/// <param name="BuildPackages">The packages that it may use only during the build.</param>
/// <param name="Frameworks">The shared frameworks it may use beside the base class library.</param>
/// <param name="ForbiddenTypes">
/// The types and members that it must not use. An entry that ends with a dot is a namespace.
/// </param>
sealed record Room(
    string Project, string Assembly, string[] Rooms, string[] Packages, string[] BuildPackages, string[] Frameworks,
    string[] ForbiddenTypes)
{
    const string Model = "PgCluster.Model";
    const string Core = "PgCluster.Core";
    const string Switchover = "PgCluster.Switchover";
    const string Engine = "PgCluster.Engine";
    const string Adapters = "PgCluster.Adapters";
    const string Client = "PgCluster.Client";
    const string Handoff = "PgCluster.Handoff";
    const string Hosts = "PgCluster.Hosts";
    const string Playground = "PgCluster.Playground";

    /// <summary>Access to files, processes, the network, timers and randomness. Model and Engine must not use it.</summary>
    static readonly string[] Outside =
    [
        "System.IO.File", "System.IO.Directory", "System.IO.FileInfo", "System.IO.DirectoryInfo", "System.IO.FileStream",
        "System.IO.FileSystemWatcher",
        "System.Diagnostics.Process", "System.Console", "System.Environment.GetEnvironmentVariable", "System.Environment.get_MachineName",
        "System.Environment.get_UserName",
        "System.Net.Sockets.Socket", "System.Net.Sockets.TcpClient", "System.Net.Sockets.TcpListener", "System.Net.Sockets.UdpClient",
        "System.Net.Sockets.NetworkStream", "System.Net.Http.", "System.Net.Dns", "System.Net.Security.",
        "System.Threading.Timer", "System.Random", "PgCluster.Core.Postgres.", "PgCluster.Core.Process.",
    ];

    public static IReadOnlyList<Room> All { get; } =
    [
        new(Model, Model, [], [], [], [], Outside),
        new(Core, Core, [Model], ["Npgsql"], [], [], ["System.Console"]),
        new(Engine, Engine, [Model, Core], ["Microsoft.Extensions.Logging.Abstractions"], [], [], Outside),
        new(
            Adapters, Adapters, [Model, Core, Engine], ["dotnet-etcd", "Google.Protobuf", "Grpc.Net.Client", "MailKit", "Npgsql", "Tomlyn"],
            ["Grpc.Tools"], [], ["System.Console"]),
        new(Client, Client, [Model, Core, Engine, Adapters, Switchover], [], [], [], ["System.Console"]),
        new(Switchover, Switchover, [Model, Core], ["Microsoft.Extensions.Logging.Abstractions", "Npgsql"], [], [], ["System.Console"]),
        new(Handoff, Handoff, [], [], [], [], ["System.Console"]),
        new(Hosts, Hosts, [Model, Core, Engine, Adapters, Client], [], [], [], ["System.Console"]),
        new(Playground, Playground, [Model, Core, Engine, Adapters, Client], [], [], [], ["System.Console"]),
        new(
            "PgCluster.Agent", "pgcluster", [Model, Core, Engine, Adapters, Client, Handoff, Hosts, Playground],
            ["Grpc.AspNetCore.Server", "Grpc.HealthCheck", "System.CommandLine"], [], ["Microsoft.AspNetCore.App"], []),
        new(
            "PgCluster.Cmdlets", "PgCluster.Cmdlets", [Model, Client, Hosts, Playground], [], ["PowerShellStandard.Library"], [],
            ["System.Console"]),
    ];

    /// <summary>True for what PowerShell loads itself, beside the assemblies of every other module.</summary>
    public bool SharesPowerShellsContext => Project is Model or "PgCluster.Cmdlets";

    /// <summary>The package or framework that an assembly belongs to; null for the base class library and the product itself.</summary>
    public static string? PackageOf(string assembly) => assembly switch
    {
        "Npgsql" or "Google.Protobuf" or "System.CommandLine" or "Tomlyn" or "dotnet-etcd" or "Grpc.AspNetCore.Server"
            or "Grpc.HealthCheck" => assembly,
        "Grpc.Core.Api" or "Grpc.Net.Client" or "Grpc.Net.Common" => "Grpc.Net.Client",
        "MailKit" or "MimeKit.Core" => "MailKit",
        "System.Management.Automation" => "PowerShellStandard.Library",

        // A package in .NET 10, and part of the base class library since 11.
        "Microsoft.Extensions.Logging.Abstractions" => null,
        _
            when assembly.StartsWith("Microsoft.AspNetCore", StringComparison.Ordinal)
                || assembly.StartsWith("Microsoft.Extensions", StringComparison.Ordinal) => "Microsoft.AspNetCore.App",
        _ => null,
    };
}
