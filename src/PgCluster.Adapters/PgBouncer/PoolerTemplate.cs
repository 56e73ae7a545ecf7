using System.Globalization;
using System.Text;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// PgBouncer's configuration file as made from a template, with the variables <c>{{.Host}}</c>, <c>{{.Port}}</c> and <c>{{.Database}}</c>.
/// The file is replaced in one step, so that a PgBouncer that reads it at any moment reads all of the old or all of the new one.
/// </summary>
internal sealed class PoolerTemplate : IPoolerConfig
{
    private const string RequiredSetting = "ignore_startup_parameters";
    private const string RequiredParameter = "extra_float_digits";

    private const UnixFileMode DefaultMode =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private readonly string _templateFile;
    private readonly string _configFile;
    private readonly string? _database;

    // What was last found without a mistake, of a template that includes nothing: it is asked about every second.
    private (string Template, IReadOnlyCollection<PrimaryAddress> Primaries, PoolerSetup? Running)? _sound;

    /// <summary>Makes it; no file is read yet.</summary>
    /// <param name="templateFile">Path of the template.</param>
    /// <param name="configFile">Path of the file to write: the one PgBouncer was started with.</param>
    /// <param name="database">Value of <c>{{.Database}}</c> where the target has none; null when the template must not use it.</param>
    public PoolerTemplate(string templateFile, string configFile, string? database)
    {
        ArgumentException.ThrowIfNullOrEmpty(templateFile);
        ArgumentException.ThrowIfNullOrEmpty(configFile);
        _templateFile = templateFile;
        _configFile = configFile;
        _database = database;
    }

    /// <summary>The template with the variables' values in it.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the template or a value cannot be used.</exception>
    public async Task<string> RenderAsync(PoolerTarget target, CancellationToken cancellationToken) =>
        Render(await ReadAsync(cancellationToken), target).Text;

    private async Task<string> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await File.ReadAllTextAsync(_templateFile, cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw Invalid($"failed to read the PgBouncer template {_templateFile}: {exception.Message}", _templateFile, exception);
        }
    }

    private (string Text, PgBouncerFile File) Render(string template, PoolerTarget target)
    {
        var text = Fill(template, target);
        var file = PgBouncerFile.Read(text, _templateFile);
        if (file.IsComplete
            && file.Entries.LastOrDefault(entry => entry is { Section: "pgbouncer", Name: RequiredSetting })?.Value.Split([',', ' ', '\t'])
                .Contains(RequiredParameter) != true)
        {
            // Drivers send it at login, and PgBouncer turns away whoever sends a parameter that it neither tracks nor ignores.
            throw Invalid($"the PgBouncer template {_templateFile} needs {RequiredSetting} with {RequiredParameter} in it", _templateFile);
        }

        return (text, file);
    }

    public async Task WriteAsync(PoolerTarget target, CancellationToken cancellationToken)
    {
        var text = await RenderAsync(target, cancellationToken);
        try
        {
            // A link stays a link: what it leads to is replaced.
            var file = new FileInfo(_configFile);
            var path = file.LinkTarget is null ? file.FullName : file.ResolveLinkTarget(returnFinalTarget: true)!.FullName;
            if (path != file.FullName && OsAccount.ToActAs(file.DirectoryName!) is { } user && OsAccount.OwnerOf(path) != user.UserId)
            {
                throw new IOException(
                    $"it is a link of user {user.UserId} to a file of somebody else, which root does not replace; if {path} is meant, "
                        + $"name it in poolers.config_file");
            }

            var bytes = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false).GetBytes(text);
            if (!await IsAlreadyAsync(path, bytes, cancellationToken))
            {
                await ReplaceAsync(path, bytes, cancellationToken);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw Invalid($"failed to write the PgBouncer configuration {_configFile}: {exception.Message}", _configFile, exception);
        }
    }

    public async Task<string?> ObjectionAsync(Redirect redirect, CancellationToken cancellationToken)
    {
        var there = new PrimaryAddress(redirect.Host, redirect.Port);
        Task<string> With(string database) => RenderAsync(new PoolerTarget(there, database), cancellationToken);
        try
        {
            var moved = await With(redirect.Database);
            var named = await With(redirect.SourceDatabase);
            if (redirect.Before is null && _database is not null && _database != redirect.SourceDatabase && await With(_database) != named)
            {
                return $"{{{{.Database}}}} in {_templateFile} is {_database}, not {redirect.SourceDatabase}";
            }

            return redirect.Database != redirect.SourceDatabase && moved == named
                ? $"{_templateFile} has no {{{{.Database}}}} that would lead from {redirect.SourceDatabase} to {redirect.Database}"
                : null;
        }
        catch (PgClusterException e) when (e.Reason == Reason.InvalidConfiguration)
        {
            return e.Message;
        }
    }

    public async Task<string?> MistakeAsync(
        IReadOnlyCollection<PrimaryAddress> primaries, PoolerSetup? running, CancellationToken cancellationToken)
    {
        try
        {
            var template = await ReadAsync(cancellationToken);
            if (_sound == (template, primaries, running))
            {
                return null;
            }

            var found = primaries.Select(primary => PgBouncerFileCheck.MistakeIn(Render(template, new(primary)).File, primary, running))
                .FirstOrDefault(mistake => mistake is not null);
            _sound = found is null && !template.Contains(PgBouncerFile.Include, StringComparison.Ordinal)
                ? (template, primaries, running)
                : null;
            return found;
        }
        catch (PgClusterException e) when (e.Reason == Reason.InvalidConfiguration)
        {
            return e.Message;
        }
    }

    private static async Task<bool> IsAlreadyAsync(string path, byte[] bytes, CancellationToken cancellationToken)
    {
        var file = new FileInfo(path);
        if (!file.Exists || file.Length != bytes.Length)
        {
            return false;
        }

        var present = await File.ReadAllBytesAsync(path, cancellationToken);
        return bytes.AsSpan().SequenceEqual(present);
    }

    private static async Task ReplaceAsync(string path, byte[] bytes, CancellationToken cancellationToken)
    {
        // In the same directory: a rename across file systems is a copy.
        var temporary = Path.Combine(Path.GetDirectoryName(path)!, $".{Path.GetFileName(path)}.{Guid.NewGuid():N}.tmp");
        try
        {
            var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
            if (!OperatingSystem.IsWindows())
            {
                // A template may hold passwords: nobody else's until it has the mode of the file it replaces.
                options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
            }

            await using (var stream = new FileStream(temporary, options))
            {
                await stream.WriteAsync(bytes, cancellationToken);
                stream.Flush(flushToDisk: true);
                if (!OperatingSystem.IsWindows())
                {
                    // By the descriptor: whoever owns the directory can put a link in the place of the name.
                    var mode = File.Exists(path)
                        ? File.GetUnixFileMode(path) & ~(UnixFileMode.SetUser | UnixFileMode.SetGroup)
                        : DefaultMode;
                    if (OperatingSystem.IsLinux() && File.Exists(path))
                    {
                        FileOwner.Copy(path, Posix.PathOf(stream), othersMayRead: mode.HasFlag(UnixFileMode.OtherRead));
                    }

                    File.SetUnixFileMode(stream.SafeFileHandle, mode);
                }
            }

            File.Move(temporary, path, overwrite: true);
        }
        catch
        {
            File.Delete(temporary);
            throw;
        }
    }

    private string Fill(string template, PoolerTarget target)
    {
        var text = new StringBuilder(template.Length + 64);
        var position = 0;
        while (true)
        {
            var open = template.IndexOf("{{", position, StringComparison.Ordinal);
            if (open < 0)
            {
                return text.Append(template, position, template.Length - position).ToString();
            }

            var close = template.IndexOf("}}", open, StringComparison.Ordinal);
            if (close < 0 || template.AsSpan(open, close - open).Contains('\n'))
            {
                throw InvalidLine(template, open, "{{ is not closed");
            }

            var name = template[(open + 2)..close].Trim();
            text.Append(template, position, open - position).Append(Value(name, template, open, target));
            position = close + 2;
        }
    }

    private string Value(string name, string template, int at, PoolerTarget target)
    {
        var value = name switch
        {
            ".Host" => target.Address.Host,
            ".Port" => target.Address.Port.ToString(CultureInfo.InvariantCulture),
            ".Database" =>
                target.Database ?? _database ?? throw InvalidLine(template, at, "{{.Database}} is used and no database is configured"),
            _ => throw InvalidLine(template, at, $"{{{{{name}}}}} is none of {{{{.Host}}}}, {{{{.Port}}}} and {{{{.Database}}}}"),
        };

        // The address comes from etcd: whoever can write there must not be able to write PgBouncer's other settings.
        if (value.Length == 0
            || value.Any(static character =>
                char.IsControl(character) || char.IsWhiteSpace(character) || "'\"\\;#=,{}".Contains(character, StringComparison.Ordinal)))
        {
            if (name == ".Database" && value.Length > 0 && !value.Any(char.IsControl) && IsWholeName(template, at))
            {
                return $"'{value.Replace("'", "''", StringComparison.Ordinal)}'";
            }

            throw InvalidLine(
                template, at, $"the value of {{{{{name}}}}} is empty or has a character that means something in PgBouncer's configuration");
        }

        return value;
    }

    /// <summary>Whether the variable is all of a dbname, which PgBouncer takes in quotes.</summary>
    private static bool IsWholeName(string template, int at) => template.AsSpan(0, at).EndsWith(" dbname=", StringComparison.Ordinal)
        && template.AsSpan(template.IndexOf("}}", at, StringComparison.Ordinal) + 2) is [] or [' ' or '\t' or '\r' or '\n', ..];

    private PgClusterException InvalidLine(string template, int at, string what)
    {
        var line = 1 + template.AsSpan(0, at).Count('\n');
        return Invalid(
            string.Create(CultureInfo.InvariantCulture, $"the PgBouncer template {_templateFile} cannot be used, line {line}: {what}"),
            _templateFile);
    }

    private static PgClusterException Invalid(string message, string file, Exception? inner = null) =>
        new(Reason.InvalidConfiguration, message, inner) { Target = file };
}
