using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Reads 2026-03 and 2026-03-14 as Gregorian dates. PowerShell would read them in the calendar of the user's culture.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class MonthAttribute : ArgumentTransformationAttribute
{
    private static readonly string[] Formats = ["yyyy-M", "yyyy-M-d"];

    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) =>
        (inputData is PSObject wrapped ? wrapped.BaseObject : inputData) is string text
        && DateTime.TryParseExact(text, Formats, CultureInfo.InvariantCulture, DateTimeStyles.AllowWhiteSpaces, out var month)
            ? month
            : inputData;
}
