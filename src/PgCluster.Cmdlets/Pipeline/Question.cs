using System.Management.Automation;
using System.Reflection;

namespace PgCluster.Cmdlets;

/// <summary>Whether ShouldProcess would ask, and whether anybody could answer.</summary>
internal static class Question
{
    /// <summary>
    /// True where a question would be asked on a console whose input is no terminal: an open pipe would let it wait for ever, and an empty
    /// line would count as yes.
    /// </summary>
    /// <param name="cmdlet">Who asks.</param>
    /// <param name="isSevere">Whether it asks as one of high impact, whatever it is declared as.</param>
    public static bool CannotPrompt(PSCmdlet cmdlet, bool isSevere) =>
        cmdlet.Host.Name == "ConsoleHost" && IsAsked(cmdlet, isSevere) && IsInputRedirected(cmdlet);

    /// <summary>$ConfirmPreference: the least impact that is asked about.</summary>
    public static ConfirmImpact PreferenceOf(PSCmdlet cmdlet) =>
        LanguagePrimitives.TryConvertTo<ConfirmImpact>(cmdlet.GetVariableValue("ConfirmPreference"), out var preference)
            ? preference
            : ConfirmImpact.High;

    /// <summary>
    /// Asks as a cmdlet of high impact does, unless ShouldProcess has asked already or nobody can answer; false when the answer is no.
    /// </summary>
    public static bool AskIfAttended(PSCmdlet cmdlet, string question)
    {
        // A background job would block until somebody receives it, and its host cannot be told from that of a remote session.
        if (Given(cmdlet, "Confirm") is not null || PreferenceOf(cmdlet) != ConfirmImpact.High || cmdlet.Host.Name == "ServerRemoteHost"
            || CannotPrompt(cmdlet, isSevere: true))
        {
            return true;
        }

        try
        {
            return cmdlet.ShouldContinue(question, cmdlet.MyInvocation.MyCommand.Name);
        }
        catch (Exception e)
            when (e is System.Management.Automation.Host.HostException or PSInvalidOperationException or NotImplementedException)
        {
            // That is how -NonInteractive and hosts without a user say so.
            return true;
        }
    }

    private static bool IsAsked(PSCmdlet cmdlet, bool isSevere)
    {
        if (Given(cmdlet, "WhatIf") ?? LanguagePrimitives.IsTrue(cmdlet.GetVariableValue("WhatIfPreference")))
        {
            return false;
        }

        var impact = isSevere
            ? ConfirmImpact.High
            : cmdlet.GetType().GetCustomAttribute<CmdletAttribute>()?.ConfirmImpact ?? ConfirmImpact.Medium;
        return Given(cmdlet, "Confirm") ?? (PreferenceOf(cmdlet) is var preference and not ConfirmImpact.None && impact >= preference);
    }

    /// <summary>The console is PowerShell's: it is asked, and a constrained session that does not tell asks its question as ever.</summary>
    private static bool IsInputRedirected(PSCmdlet cmdlet)
    {
        try
        {
            return cmdlet.InvokeCommand.InvokeScript("[Console]::IsInputRedirected") is [var answer] && LanguagePrimitives.IsTrue(answer);
        }
        catch (RuntimeException)
        {
            return false;
        }
    }

    private static bool? Given(PSCmdlet cmdlet, string name) =>
        cmdlet.MyInvocation.BoundParameters.TryGetValue(name, out var value) ? LanguagePrimitives.IsTrue(value) : null;
}
