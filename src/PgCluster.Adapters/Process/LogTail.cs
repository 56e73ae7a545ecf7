using System.Text;

namespace PgCluster.Adapters.Process;

/// <summary>The end of a log file, for errors.</summary>
internal static class LogTail
{
    private const int BytesPerLine = 350;
    private const int MaxLines = 12;

    /// <summary>Length of a file in bytes; 0 when it is missing.</summary>
    public static long Length(string path) => File.Exists(path) ? new FileInfo(path).Length : 0;

    /// <summary>The last lines after the byte <paramref name="offset"/>; a short note when there are none.</summary>
    public static string Read(string path, long offset = 0, int maxLines = MaxLines)
    {
        try
        {
            using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            stream.Position = Math.Min(stream.Length, Math.Max(offset, stream.Length - (maxLines * BytesPerLine)));
            using var reader = new StreamReader(stream, Encoding.UTF8);
            var lines = reader.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
            return lines.Length == 0 ? $"(nothing was written to {path})" : string.Join('\n', lines.TakeLast(maxLines));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"(no log at {path})";
        }
    }
}
