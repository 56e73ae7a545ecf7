namespace PgCluster.Adapters.Archive;

/// <summary>
/// The segments after the recorded archive position that a promoted node lacks. The former primary may have archived them after it last
/// reported that position, for example during its shutdown.
/// </summary>
/// <param name="Gap">Their line in the file of gaps.</param>
/// <param name="Unverified">The segments that have not been found in the archive yet.</param>
internal sealed record MissingWal(string Gap, Queue<string> Unverified);
