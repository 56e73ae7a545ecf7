using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Lets a parameter that takes a time also take a duration, which counts back from now.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class PastTimeAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) => ObjectOrigins.Unwrap(inputData) switch
    {
        null or DateTime or DateTimeOffset => inputData,

        // 02:00 is a time of day here.
        string text when text.Contains(':', StringComparison.Ordinal) || DurationText.TryReadTyped(text) is null => inputData,
        _ => TimeProvider.System.GetUtcNow() - DurationAttribute.Read(inputData)?.Duration(),
    };
}
