using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Refuses a rule as an argument if an edit of its columns would be ignored, because only its Rule is used.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class RuleFromObjectAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData)
    {
        var items = LanguagePrimitives.GetEnumerable(inputData)?.Cast<object?>() ?? [inputData];
        foreach (var row in items.OfType<object>().Select(PSObject.AsPSObject).Where(AccessRow.IsRule))
        {
            _ = AccessRow.Read(row);
        }

        return inputData;
    }
}
