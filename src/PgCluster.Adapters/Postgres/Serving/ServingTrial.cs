using System.Collections.Concurrent;
using System.Text.Json;
using PgCluster.Engine;
using PgCluster.Engine.Access;

namespace PgCluster.Adapters.Postgres;

/// <summary>Tests whether a server can serve applications, one database at a time, and keeps the latest result of each.</summary>
/// <param name="control">The agent's own connection to that server.</param>
/// <param name="loginTo">Null for the node's own server.</param>
#pragma warning disable CA1001 // The semaphore's wait handle is never used.
internal sealed class ServingTrial(ServerInstance server, PostgresConnection control, Func<string, LocalPostgresOptions>? loginTo = null)
#pragma warning restore CA1001
{
    private const int NextSessions = 4;

    private static readonly string[] BuiltInLocales = ["", "C", "POSIX"];

    // sessions: the logins to test, as [database, role, setting]. There is one for each database that allows connections, and one more for
    // each role whose own setting preloads a library.
    // locked: the databases that are being copied or dropped. A login there would wait, and its backend would outlive the agent's timeout.
    // locales and libraries: what the server needs from the host. own_locales pairs each locale with the database that uses it.
    private const string SessionsSql = """
        WITH open AS (SELECT oid, datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template1')
        SELECT json_build_object(
          'is_superuser', current_setting('is_superuser')::boolean,
          'configuration', concat(pg_postmaster_start_time(), date_trunc('second', pg_conf_load_time())),
          'sessions', ARRAY (
            SELECT json_build_array(datname, NULL, NULL) FROM open
            UNION ALL
            SELECT json_build_array(datname, rolname, item)
            FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) AS item, open
            WHERE rolcanlogin AND item ~ '^(session|local)_preload_libraries='
              AND (open.oid = setdatabase OR setdatabase = 0 AND datname = current_database())),
          'locked', ARRAY (
            SELECT datname FROM pg_locks JOIN open ON oid = objid
            WHERE classid = 'pg_database'::regclass AND mode IN ('ShareLock', 'AccessExclusiveLock')),
          'locales', ARRAY (
            SELECT unnest(ARRAY[datcollate, datctype])::text FROM pg_database
            UNION SELECT current_setting('lc_' || name) FROM unnest(ARRAY['messages', 'monetary', 'numeric', 'time']) AS name),
          'own_locales', ARRAY (
            SELECT json_build_array(datname, locale) FROM pg_database JOIN open USING (datname), unnest(ARRAY[datcollate, datctype]) locale
            UNION ALL
            SELECT json_build_array('all databases', current_setting('lc_' || name))
            FROM unnest(ARRAY['messages', 'monetary', 'numeric', 'time']) AS name),
          'libraries', ARRAY (
            SELECT setting FROM pg_settings WHERE name IN ('shared_preload_libraries', 'session_preload_libraries', 'archive_library')
            UNION SELECT plugin::text FROM pg_replication_slots WHERE plugin IS NOT NULL
            UNION SELECT split_part(item, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS item WHERE item ~ '^\w+_libraries='))
        """;

    // The databases with the oldest transaction id and multixact id, and the slot, prepared transaction or process that holds back VACUUM
    // the most. A database whose DROP DATABASE was interrupted (datconnlimit -2) is left out, because VACUUM ignores it too.
    private const string AgesSql = """
        WITH valid AS (SELECT * FROM pg_database WHERE datconnlimit <> -2)
        SELECT json_build_object(
          'transactions', (
            SELECT json_build_object(
              'database', datname, 'age', age(datfrozenxid), 'freeze_age', current_setting('autovacuum_freeze_max_age')::int)
            FROM valid ORDER BY age(datfrozenxid) DESC, datname LIMIT 1),
          'multixacts', (
            SELECT json_build_object(
              'database', datname, 'age', mxid_age(datminmxid), 'freeze_age', current_setting('autovacuum_multixact_freeze_max_age')::int)
            FROM valid ORDER BY mxid_age(datminmxid) DESC, datname LIMIT 1),
          'horizon', (
            SELECT json_build_object('name', name, 'age', age(id)) FROM (
              SELECT 'replication slot ' || slot_name, unnest(ARRAY[xmin, catalog_xmin]) FROM pg_replication_slots
              UNION ALL SELECT 'prepared transaction ' || transaction::text, transaction FROM pg_prepared_xacts
              UNION ALL SELECT 'process ' || pid, unnest(ARRAY[backend_xid, backend_xmin]) FROM pg_stat_activity
                WHERE pid <> pg_backend_pid() AND backend_type IS DISTINCT FROM 'autovacuum worker') AS holders (name, id)
            WHERE id IS NOT NULL ORDER BY age(id) DESC LIMIT 1))
        """;

    private const string ChecksumFailuresSql = """
        SELECT CASE current_setting('data_checksums') WHEN 'off' THEN 'null'
          ELSE coalesce(json_object_agg(coalesce(datname, 'the shared catalogs'), checksum_failures), '{}') END
        FROM pg_stat_database WHERE checksum_failures > 0
        """;

    private readonly AccessReader _access = new(server, control);
    private readonly SemaphoreSlim _trying = new(1, 1);
    private readonly ConcurrentDictionary<TrialSession, Outcome> _outcomes = new();
    private readonly HashSet<string> _fatal = [];
    private readonly InstalledPackages _packages = new();
    private readonly HostLocales _locales = new(server);

    /// <summary>Tries a temporary server.</summary>
    internal static async Task<ServingSurvey> RunOnceAsync(
        ServerInstance server, Func<string, LocalPostgresOptions> loginTo, CancellationToken cancellationToken)
    {
        await using var control = new PostgresConnection(loginTo(server.Options.Database), server.Time, server.Logger);
        return await new ServingTrial(server, control, loginTo).RunAsync(TrialScope.All, [], cancellationToken);
    }

    /// <inheritdoc cref="IServerInspection.TryServingAsync"/>
    internal async Task<ServingSurvey> RunAsync(TrialScope scope, string[] hosts, CancellationToken cancellationToken)
    {
        ServingSurvey? survey = null;
        await server.TryAsync("could not be tried", async () => survey = await SurveyAsync(scope, hosts, cancellationToken));
        return survey!;
    }

    private static IEnumerable<string> Texts(JsonElement facts, string name) =>
        facts.GetProperty(name).EnumerateArray().Select(item => item.GetString()!);

    private static TrialSession[] SessionsIn(JsonElement facts) =>
    [
        .. facts.GetProperty("sessions").EnumerateArray()
            .Select(row => new TrialSession(row[0].GetString()!, row[1].GetString(), row[2].GetString())),
    ];

    private async Task<ServingSurvey> SurveyAsync(TrialScope scope, string[] hosts, CancellationToken cancellationToken)
    {
        // Before the trial, whose sessions would count against the connection limits.
        var access = await _access.ReadAsync(hosts, cancellationToken);
        var logins = await _access.ReadLoginsAsync(cancellationToken);
        var askedAt = server.Time.GetTimestamp();
        var facts = await _access.QueryAsync(SessionsSql, cancellationToken);
        var sessions = SessionsIn(facts);
        var stamps = scope == TrialScope.None ? [] : await DatabaseStamp.ReadAsync(_access, cancellationToken);
        var due = await TryAsync(scope, sessions, new Request(askedAt, facts, stamps), cancellationToken);
        if (_outcomes.Values.Any(outcome => outcome.Result.Faults.Count > 0))
        {
            // A database that was dropped or closed meanwhile has no fault.
            sessions = [.. sessions.Intersect(SessionsIn(await _access.QueryAsync(SessionsSql, cancellationToken)))];
        }

        foreach (var gone in _outcomes.Keys.Except(sessions))
        {
            _outcomes.TryRemove(gone, out _);
        }

        var uses = _outcomes.Values.SelectMany(outcome => outcome.Result.Uses).Distinct().ToLookup(use => use.Kind, use => use.Name);
        List<ServingFault> faults = [.. sessions.SelectMany(FaultsOf)];
        faults.AddRange(await FindMissingLocalesAsync(scope, facts, faults, cancellationToken));
        return new(faults, uses.Contains(DatabaseTrial.ReadOnly), access, logins, NeedsOf(uses, facts))
        {
            Ages = (await _access.QueryAsync(AgesSql, cancellationToken)).Deserialize(EngineJson.Default.IdAges),
            ChecksumFailures = await ReadChecksumFailuresAsync(cancellationToken),
            Objects = scope == TrialScope.Changed ? [.. _outcomes.Values.SelectMany(outcome => outcome.Result.Objects).Distinct()] : null,
        };

        // A session that was due, but has no outcome from after this request, was not tested. Its older outcome does not count.
        List<ServingFault> FaultsOf(TrialSession session)
        {
            var latest = _outcomes.GetValueOrDefault(session);
            var wasTestedSinceRequest = latest is not null && latest.At >= askedAt;
            if (due.Contains(session) && !wasTestedSinceRequest)
            {
                return [new(session.Database, session.Login, "it was not tried, because it is locked, slow or not named in UTF-8", false)];
            }

            return latest?.Result.Faults ?? [];
        }
    }

    private async Task<Dictionary<string, long>?> ReadChecksumFailuresAsync(CancellationToken cancellationToken)
    {
        var failures = await _access.QueryAsync(ChecksumFailuresSql, cancellationToken);
        if (failures.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        return failures.EnumerateObject().ToDictionary(database => database.Name, database => database.Value.GetInt64());
    }

    /// <summary>
    /// Finds the locales that the databases use, but that a restarted server would not find on this host. This is skipped for a temporary
    /// server, which has only just started, and for a remote server, whose host has other locales.
    /// </summary>
    private async Task<List<ServingFault>> FindMissingLocalesAsync(
        TrialScope scope, JsonElement facts, IReadOnlyList<ServingFault> ofSessions, CancellationToken cancellationToken)
    {
        List<ServingFault> faults = [];
        if (loginTo is not null || server.Options.IsRemote)
        {
            return faults;
        }

        if (scope == TrialScope.All)
        {
            _locales.Forget();
        }

        var ofCollations =
            from outcome in _outcomes
            from use in outcome.Value.Result.Uses
            where use.Kind == DatabaseTrial.Locale
            select (outcome.Key.Database, Locale: use.Name);
        var users = facts.GetProperty("own_locales").EnumerateArray()
            .Select(row => (Database: row[0].GetString()!, Locale: row[1].GetString()!)).Union(ofCollations)
            .Where(use => !BuiltInLocales.Contains(use.Locale)).ToLookup(use => use.Locale, use => use.Database);
        var failing = ofSessions.Where(fault => fault.IsCertain && !fault.IsHang()).Select(fault => fault.Subject).ToHashSet();
        foreach (var databases in users)
        {
            var part = $"{DatabaseTrial.Locale} {databases.Key}";
            var isFound = await _locales.IsFoundAsync(databases.Key, cancellationToken);
            if (isFound is null)
            {
                faults.AddRange(databases.Select(name => new ServingFault(name, part, "the program locale could not be run", false)));
            }
            else if (isFound == false)
            {
                const string Cause = "the host lacks it, so a restarted server would not find it";
                faults.AddRange(databases.Select(
                    name => new ServingFault(name, part, Cause) { Kind = FaultKind.Locale, BeginsAtRestart = !failing.Contains(name) }));
            }
        }

        return faults;
    }

    /// <summary>The sessions that a scope selects. Those that were never tested have no time, and so come first.</summary>
    private IEnumerable<TrialSession> Choose(TrialScope scope, TrialSession[] sessions, Request request)
    {
        var oldestFirst = sessions.OrderBy(session => _outcomes.GetValueOrDefault(session)?.At);
        var unproven = oldestFirst.Where(session => _outcomes.GetValueOrDefault(session) is not { Result.Faults: [] } outcome
            || outcome.Configuration != request.Configuration);
        return scope switch
        {
            TrialScope.None => [],

            // Unproven sessions take at most half of the places ahead of their turn, so that failing ones cannot starve the others.
            TrialScope.Next => unproven.Take(NextSessions / 2).Union(oldestFirst).Take(NextSessions),
            TrialScope.Unproven => unproven,
            TrialScope.Changed => oldestFirst.Where(session => !HasPassedUnchanged(session, request)),
            _ => oldestFirst,
        };
    }

    private bool HasPassedUnchanged(TrialSession session, Request request) =>
        _outcomes.GetValueOrDefault(session) is { Result.Faults: [], Stamp: { } stamp } outcome
        && stamp == request.Stamps.GetValueOrDefault(session.Database) && outcome.FilesChangedAt == FilesChangedAt(stamp);

    /// <summary>
    /// The write time of a database's directory. It changes when the database loses a file, which its stamp does not show.
    /// </summary>
    private DateTime FilesChangedAt(DatabaseStamp? stamp) =>
        stamp is null || server.Options.IsRemote ? default : FileTimes.OfTarget(server.InData(stamp.Directory));

    /// <summary>
    /// Chooses a few sessions to test again although their databases are unchanged, because the host or the configuration may have changed.
    /// Together they depend on everything that the other passed sessions do. Of 300 databases with hstore and one with PostGIS, at most two
    /// are chosen. Each is returned with its last result.
    /// </summary>
    private List<(TrialSession Session, SessionResult Before)> ChooseSamples(TrialSession[] sessions, Request request)
    {
        var passed =
            from session in sessions.Where(request.CanOpen)
            let outcome = _outcomes.GetValueOrDefault(session)
            where outcome is { Result.Faults: [] }
            orderby outcome.At descending
            select (session, outcome);
        HashSet<(string Kind, string Name)> covered = [];
        List<(TrialSession, SessionResult)> samples = [];
        foreach (var (session, outcome) in passed)
        {
            var known = covered.Count;
            covered.Add(("login", outcome.Stamp?.Login + session.Setting));
            covered.UnionWith(outcome.Result.Uses);
            covered.UnionWith(outcome.Result.Objects.Select(digest => ("object", digest)));

            // Choose a session that covers something new, unless it has already been tested since this request.
            if (covered.Count > known && outcome.At < request.AskedAt)
            {
                samples.Add((session, outcome.Result));
            }
        }

        return samples;
    }

    /// <summary>
    /// Tests the sessions that the scope selects, and returns those that were due, including any that could not be tested.
    /// </summary>
    private async Task<HashSet<TrialSession>> TryAsync(
        TrialScope scope, TrialSession[] sessions, Request request, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(ServingSurvey.TrialTimeout, server.Time, cancellationToken);
        var trial = new DatabaseTrial(
            server, loginTo ?? (name => server.Options with { Database = name }), request.IsSuperuser, _fatal, limit.Token);
        var attempts = new SessionAttempts(trial, _access, limit.Token);
        HashSet<TrialSession> due = [];
        try
        {
            await TryEachAsync([.. Choose(scope, sessions, request)]);
            if (scope == TrialScope.Changed)
            {
                var samples = ChooseSamples(sessions, request);
                await TryEachAsync([.. samples.Select(sample => sample.Session)]);

                // A sample with another result shows that the host has changed, so no earlier result can be trusted.
                if (!samples.TrueForAll(sample => IsConfirmed(sample.Session, sample.Before)))
                {
                    await TryEachAsync(sessions);
                }
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The remaining sessions are reported as not tried. No earlier result counts until the samples have confirmed it.
            due.UnionWith(scope == TrialScope.Changed ? sessions : []);
        }

        return due;

        bool IsConfirmed(TrialSession session, SessionResult before) =>
            _outcomes.GetValueOrDefault(session)?.Result is { Faults: [] } now
            && now.Objects.SetEquals(before.Objects) && now.Uses.ToHashSet().SetEquals(before.Uses);

        async Task TryEachAsync(TrialSession[] chosen)
        {
            due.UnionWith(chosen);
            foreach (var session in chosen.Where(request.CanOpen))
            {
                await _trying.WaitAsync(limit.Token);
                using var held = new ServerInstance.HeldGate(_trying);

                // An earlier pass of this request, or a concurrent caller, may have tested the session already.
                var wasTestedSinceRequest = _outcomes.GetValueOrDefault(session)?.At >= request.AskedAt;
                if (!wasTestedSinceRequest)
                {
                    var at = server.Time.GetTimestamp();
                    var result = await attempts.RunAsync(session, _outcomes.GetValueOrDefault(session)?.Result);
                    var stamp = request.Stamps.GetValueOrDefault(session.Database);
                    _outcomes[session] = new(result, at, request.Configuration, stamp, FilesChangedAt(stamp));
                }
            }
        }
    }

    private DatabaseNeeds NeedsOf(ILookup<string, string> uses, JsonElement facts)
    {
        string[] libraries = [.. uses[DatabaseTrial.Library].Select(DatabaseNeeds.LibraryName)];
        string[] loaded = [.. libraries.Union(Texts(facts, "libraries").SelectMany(DatabaseNeeds.LibrariesIn))];
        var owners = _packages.ByFileName(server.Options.IsRemote ? null : server.Major);
        var files = loaded.Select(name => name + ".so").Concat(uses[DatabaseTrial.Extension].Select(name => name + ".control"));
        string[] locales = [.. Texts(facts, "locales").Union(uses[DatabaseTrial.Locale]).Except(BuiltInLocales)];
        string[] packages = [.. files.SelectMany(file => owners[file])];
        string[] withoutPackage = [.. loaded.Where(name => !owners.Contains(name + ".so"))];
        return DatabaseNeeds.Of([new(locales, libraries, packages, withoutPackage)]);
    }

    /// <param name="Configuration">Changes with each start and reload of the server.</param>
    /// <param name="Stamp">From before the session.</param>
    /// <param name="FilesChangedAt">From after the session, because the first one creates a file.</param>
    private sealed record Outcome(SessionResult Result, long At, string Configuration, DatabaseStamp? Stamp, DateTime FilesChangedAt);

    /// <param name="Facts">The answer to <see cref="SessionsSql"/>.</param>
    private sealed record Request(long AskedAt, JsonElement Facts, Dictionary<string, DatabaseStamp> Stamps)
    {
        public string Configuration { get; } = Facts.GetProperty("configuration").GetString()!;

        public bool IsSuperuser => Facts.GetProperty("is_superuser").GetBoolean();

        /// <summary>False for a locked database, and for a name that is not valid UTF-8, which is decoded with U+FFFD.</summary>
        public bool CanOpen(TrialSession session) =>
            !Texts(Facts, "locked").Contains(session.Database) && !session.Database.Contains('\uFFFD', StringComparison.Ordinal);
    }
}
