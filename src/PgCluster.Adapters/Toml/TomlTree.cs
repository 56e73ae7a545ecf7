using Tomlyn;
using Tomlyn.Syntax;

namespace PgCluster.Adapters.Toml;

/// <summary>Converts the parser's syntax tree to a tree of values.</summary>
sealed class TomlTree(string fileName)
{
    public ConfigValue.Table Read(DocumentSyntax document)
    {
        var root = NewTable(new(1, 1));
        Fill(root, document.KeyValues);
        foreach (var header in document.Tables)
        {
            var (path, last) = Split(header.Name!);
            Fill(Enter(Enter(root, path), last, PositionOf(header), header is TableArraySyntax), header.Items);
        }

        return root;
    }

    void Fill(ConfigValue.Table table, IEnumerable<KeyValueSyntax> items)
    {
        foreach (var item in items)
        {
            var (path, last) = Split(item.Key!);
            var target = Enter(table, path);
            if (target.Entries.FirstOrDefault(entry => entry.Key == last.Name) is { } first)
            {
                throw TomlReader.Twice(fileName, last.Position, last.Name, first.KeyPosition.Line);
            }

            ((List<ConfigEntry>)target.Entries).Add(new(last.Name, last.Position, Read(item.Value!)));
        }
    }

    ConfigValue.Table Enter(ConfigValue.Table table, IEnumerable<Key> path) =>
        path.Aggregate(table, (parent, key) => Enter(parent, key, key.Position));

    /// <summary>
    /// Finds or creates the table under a key. TOML may extend only the tables and arrays that come from headers and dotted keys. Those are
    /// stored in a List, while inline tables and literal arrays are stored in an array, so the type tells them apart.
    /// </summary>
    ConfigValue.Table Enter(ConfigValue.Table parent, Key key, SourcePosition position, bool isElement = false)
    {
        var entry = parent.Entries.FirstOrDefault(entry => entry.Key == key.Name);
        if (entry is null)
        {
            var table = NewTable(position);
            ((List<ConfigEntry>)parent.Entries)
                .Add(new(key.Name, key.Position, isElement ? new ConfigValue.List(new List<ConfigValue> { table }, position) : table));
            return table;
        }

        switch (entry.Value)
        {
            case ConfigValue.Table { Entries: List<ConfigEntry> } table when !isElement:
                return table;
            case ConfigValue.List { Items: List<ConfigValue> elements }:
                if (isElement)
                {
                    elements.Add(NewTable(position));
                }

                return (ConfigValue.Table)elements[^1];
            default:
                throw TomlReader.Twice(fileName, key.Position, key.Name, entry.KeyPosition.Line);
        }
    }

    ConfigValue Read(ValueSyntax syntax)
    {
        var position = PositionOf(syntax);
        switch (syntax)
        {
            case StringValueSyntax text:
                return new ConfigValue.Text(text.Value!, position);
            case BooleanValueSyntax boolean:
                return new ConfigValue.Boolean(boolean.Value, position);
            case ArraySyntax array:
                return new ConfigValue.List(array.Items.Select(item => Read(item.Value!)).ToArray(), position);
            case InlineTableSyntax inline:
                var table = NewTable(position);
                Fill(table, inline.Items.Select(item => item.KeyValue!));
                return table with { Entries = table.Entries.ToArray() };

            // The parser reads a float that is too large as infinity, which is written inf.
            case FloatValueSyntax { Value: double.PositiveInfinity or double.NegativeInfinity, Token.TokenKind: TokenKind.Float }:
                throw TomlReader.TooLarge(fileName, position);
            case IntegerValueSyntax integer:
                return new ConfigValue.Integer(integer.Value, position);
            case FloatValueSyntax number:
                return new ConfigValue.Number(number.Value, position);
        }

        var (moment, _, kind) = ((DateTimeValueSyntax)syntax).Value;
        return kind switch
        {
            TomlDateTimeKind.LocalDate => new ConfigValue.LocalDate(DateOnly.FromDateTime(moment.DateTime), position),
            TomlDateTimeKind.LocalTime => new ConfigValue.LocalTime(TimeOnly.FromDateTime(moment.DateTime), position),
            TomlDateTimeKind.LocalDateTime => new ConfigValue.LocalDateTime(moment.DateTime, position),
            _ => new ConfigValue.OffsetDateTime(moment, position),
        };
    }

    (Key[] Path, Key Last) Split(KeySyntax syntax)
    {
        var parts = syntax.DotKeys.Select(dotted => dotted.Key!).Prepend(syntax.Key!)
            .Select(part => new Key(part is StringValueSyntax quoted ? quoted.Value! : ((BareKeySyntax)part).Key!.Text!, PositionOf(part)))
            .ToArray();
        return parts.Length <= TomlReader.MaximumDepth
            ? (parts[..^1], parts[^1])
            : throw TomlReader.TooDeep(fileName, parts[TomlReader.MaximumDepth].Position);
    }

    static ConfigValue.Table NewTable(SourcePosition position) => new(new List<ConfigEntry>(), position);

    static SourcePosition PositionOf(SyntaxNode node) => new(node.Span.Start.Line + 1, node.Span.Start.Column + 1);

    readonly record struct Key(string Name, SourcePosition Position);
}
