using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Reads 2026-03 and 2026-03-14 as Gregorian dates. PowerShell would read them in the calendar of the user's culture.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class MonthAttribute : ArgumentTransformationAttribute
{
    private static readonly string[] Formats = ["yyyy-M", "yyyy-M-d"];

    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData)
    {
        // PowerShell would take the number for ticks, which is a time in the year 1.
        if (NumberText.IsNumber(inputData))
        {
            throw new ArgumentTransformationMetadataException($"'{inputData}' is not a month; specify one such as 2026-03");
        }

        return ObjectOrigins.Unwrap(inputData) is string text
            && DateTime.TryParseExact(text, Formats, CultureInfo.InvariantCulture, DateTimeStyles.AllowWhiteSpaces, out var month)
                ? month
                : inputData;
    }
}
