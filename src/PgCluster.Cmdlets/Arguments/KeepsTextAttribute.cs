using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>For a list of objects. PowerShell would drop the text of a single argument such as 007 when it puts it into a list.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class KeepsTextAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) =>
        NumberText.OfArgument(inputData) is null ? inputData : new[] { inputData };
}
