using System.Management.Automation;

namespace PgCluster.Cmdlets.Sessions;

/// <summary>Refuses an empty string for a numeric parameter. PowerShell would convert it to 0.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class NumberAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) =>
        inputData is not null && string.IsNullOrWhiteSpace(inputData.ToString())
            ? throw new ArgumentTransformationMetadataException("the value is empty; specify a number, or omit the parameter")
            : inputData;
}
