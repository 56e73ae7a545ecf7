using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Lets a parameter that takes names also take objects. Each name keeps the cluster of its object.</summary>
/// <param name="kind">What is named, such as "node". The name is the object's property of that name or, if it has none, Name.</param>
[AttributeUsage(AttributeTargets.Property)]
public sealed class NameFromObjectAttribute(string kind) : ArgumentTransformationAttribute
{
    /// <summary>What is named.</summary>
    public string Kind { get; } = kind;

    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData) =>
        LanguagePrimitives.GetEnumerable(inputData)?.Cast<object?>().Select(NameOf).ToArray() switch
        {
            null => NameOf(inputData),
            [{ } only] => only,
            var names => names,
        };

    private object? NameOf(object? item)
    {
        // Other types, such as the matches of a regular expression, are converted to text by PowerShell.
        if (ObjectOrigins.Unwrap(item) is not { } value || (value is not PSCustomObject && !ObjectOrigins.IsModel(value.GetType())))
        {
            return item;
        }

        var source = PSObject.AsPSObject(item);
        return ObjectOrigins.Unwrap((source.Properties[Kind] ?? source.Properties["Name"])?.Value) is string { Length: > 0 } name
            ? ObjectOrigins.NameFrom(source, name)
            : throw new ArgumentTransformationMetadataException($"this object of type {source.TypeNames[0]} does not name a {Kind}");
    }
}
