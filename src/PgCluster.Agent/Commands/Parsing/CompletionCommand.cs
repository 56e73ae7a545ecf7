using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary>
/// <c>pgcluster completion SHELL</c>. The scripts ask the program for the candidates, so they stay valid after an upgrade. They send the
/// words on standard input, because a URI among them may contain a password.
/// </summary>
internal static class CompletionCommand
{
    public static IReadOnlyList<string> Shells => ["bash", "zsh", "fish"];

    private const string Bash = $$"""
        # bash completion for pgcluster
        _pgcluster() {
            mapfile -t COMPREPLY < <(printf '%s\n' "${COMP_WORDS[@]:1:COMP_CWORD}" | "${COMP_WORDS[0]/#\~/$HOME}" {{Completer.Name}} 2>/dev/null)
        }
        complete -o default -F _pgcluster pgcluster
        """;

    private const string Zsh = $$"""
        #compdef pgcluster
        _pgcluster() {
            local -a found
            found=(${(f)"$(print -rl -- "${(@)words[2,CURRENT]}" | ${~words[1]} {{Completer.Name}} 2>/dev/null)"})
            compset -P '--[^=]##='
            if (( $#found )); then compadd -a found; else _files; fi
        }
        if [[ $funcstack[1] == _pgcluster ]]; then _pgcluster "$@"; else compdef _pgcluster pgcluster; fi
        """;

    private const string Fish = $$"""
        # fish completion for pgcluster
        function __pgcluster_complete
            set -l words (commandline -opc)
            set -l current (commandline -ct)
            set -l option (string match -r -- '^--[^=]+=' "$current")
            set -l program (string replace -r '^~' $HOME -- $words[1])
            set -l found (printf '%s\n' $words[2..] "$current" | $program {{Completer.Name}} 2>/dev/null)
            if set -q found[1]
                printf '%s\n' "$option"$found
            else
                __fish_complete_path "$current"
            end
        end
        complete -c pgcluster -f -a '(__pgcluster_complete)'
        """;

    public static Command Create()
    {
        var shell = new Argument<string>("shell") { Description = "The shell: bash, zsh or fish.", HelpName = "shell" };
        shell.AcceptOnlyFromAmong([.. Shells]);
        var command = new Command("completion", "Prints the tab completion script for a shell. The Debian package installs all three.")
        {
            shell,
        };
        command.SetAction(parsed =>
        {
            Console.Out.WriteLine(parsed.GetRequiredValue(shell) switch { "bash" => Bash, "zsh" => Zsh, _ => Fish });
            return ExitCodes.Done;
        });
        return command;
    }
}
