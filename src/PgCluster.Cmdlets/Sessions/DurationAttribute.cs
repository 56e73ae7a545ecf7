using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>
/// Accepts a duration as 30, '30', 30s, 5m, 1m30s, 00:05:00 or a TimeSpan. PowerShell would convert '5' to five days, and 5 to half a
/// microsecond.
/// </summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class DurationAttribute : ArgumentTransformationAttribute
{
    /// <summary>True for a parameter that is a number of seconds.</summary>
    public bool InSeconds { get; set; }

    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) =>
        Read(inputData) is not { } time ? inputData : InSeconds ? time.TotalSeconds : time;

    /// <summary>Converts a value to a duration. Returns null unless it is a string, a number or a time.</summary>
    /// <exception cref="ArgumentTransformationMetadataException">The string or number is not a valid duration.</exception>
    internal static TimeSpan? Read(object? value)
    {
        var plain = value is PSObject wrapped ? wrapped.BaseObject : value;
        if (plain is TimeSpan time)
        {
            return time;
        }

        if (plain is not (string or int or long or double or decimal or float or short or byte or sbyte or ushort or uint or ulong))
        {
            return null;
        }

        // PowerShell takes 30s and 30d for numbers, and keeps what was typed: a letter at its end is a unit.
        var typed = value!.ToString() ?? "";
        var text = plain is string || (typed.Length > 0 && char.IsLetter(typed[^1]))
            ? typed
            : Convert.ToDecimal(plain, CultureInfo.InvariantCulture).ToString(CultureInfo.InvariantCulture);
        return DurationText.TryReadTyped(text)
            ?? throw new ArgumentTransformationMetadataException($"'{text}' is not a valid duration; {DurationText.Expected}");
    }
}
