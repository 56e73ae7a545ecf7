using System.Globalization;
using System.Text.RegularExpressions;

namespace PgCluster.Adapters.Postgres;

/// <summary>A node of a pg_node_tree, whose text is like <c>{FUNCEXPR :funcid 870 :args ({VAR :varno 1})}</c>.</summary>
internal sealed partial class ExpressionNode
{
    private readonly List<string> _words = [];
    private readonly List<ExpressionNode> _children = [];

    /// <summary>Such as VAR or FUNCEXPR.</summary>
    internal string Kind => _words.Count == 0 ? "" : _words[0];

    /// <summary>For a call, these are its arguments.</summary>
    internal IReadOnlyList<ExpressionNode> Children => _children;

    /// <summary>Returns all nodes of the text, each after its children. It uses no recursion, because a user chooses the depth.</summary>
    internal static List<ExpressionNode> ParseAll(string text)
    {
        List<ExpressionNode> complete = [];
        Stack<ExpressionNode> open = [];
        foreach (Match token in Token().Matches(text))
        {
            if (token.Value == "{")
            {
                open.Push(new ExpressionNode());
            }
            else if (token.Value == "}")
            {
                complete.Add(open.Pop());
                if (open.TryPeek(out var parent))
                {
                    parent._children.Add(complete[^1]);
                }
            }
            else if (open.TryPeek(out var node))
            {
                node._words.Add(token.Value);
            }
        }

        return complete;
    }

    /// <summary>The value of a simple field; null if the node has no such field.</summary>
    internal string? Field(string name)
    {
        var index = _words.IndexOf(":" + name);
        return index < 0 ? null : _words.ElementAtOrDefault(index + 1);
    }

    internal uint? Oid(string name) => uint.TryParse(Field(name), CultureInfo.InvariantCulture, out var oid) ? oid : null;

    // A backslash escapes a delimiter in a name.
    [GeneratedRegex(@"[{}]|(?:\\.|[^\s{}()\\])+", RegexOptions.Singleline)]
    private static partial Regex Token();
}
