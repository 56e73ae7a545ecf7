using System.Reflection;
using System.Runtime.Loader;

namespace PgCluster.Cmdlets;

/// <summary>
/// Holds everything the cmdlets stand on, except <c>PgCluster.Model</c>: another module may have loaded another Npgsql or protobuf
/// first, and both have to live side by side.
/// </summary>
internal sealed class DependencyLoadContext : AssemblyLoadContext
{
    /// <summary>
    /// What the cmdlets refer to themselves. Nobody else's request is answered: it would hand our copy to another module.
    /// </summary>
    private static readonly HashSet<string> Entrances =
        new(StringComparer.Ordinal) { "PgCluster.Client", "PgCluster.Hosts", "PgCluster.Playground" };

    // One for the process: a second one would bring a second set of types, and a session of the first would be unknown to it.
    private static readonly Lazy<DependencyLoadContext> Instance = new(() => new DependencyLoadContext());

    private DependencyLoadContext()
        : base("PgCluster")
    {
    }

    /// <summary>The handler of the shared context's <see cref="AssemblyLoadContext.Resolving"/>.</summary>
    public static Assembly? OnResolving(AssemblyLoadContext context, AssemblyName name) =>
        // What is not there must not be asked for: our context would pass the question on to the shared one, and that one to here again,
        // until the stack is full.
        name.Name is { } simple && Entrances.Contains(simple) && File.Exists(PathOf(name))
            ? Instance.Value.LoadFromAssemblyName(name)
            : null;

    /// <inheritdoc/>
    protected override Assembly? Load(AssemblyName assemblyName)
    {
        // The model is people's: one copy, in the shared context. It is not in the directory, so null is the answer for it too.
        var path = PathOf(assemblyName);
        return File.Exists(path) ? LoadFromAssemblyPath(path) : null;
    }

    private static string PathOf(AssemblyName name) => Path.Combine(ModuleFiles.Bin, "deps", name.Name + ".dll");
}
