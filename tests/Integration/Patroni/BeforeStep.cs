namespace PgCluster.Tests.Integration.Patroni;

/// <summary>Acts when an operation begins one of its steps.</summary>
internal sealed class BeforeStep(string name, Action act) : IOperationObserver
{
    public void StepStarting(PlanStep step, StepPhase phase)
    {
        if (step.Name == name && phase == StepPhase.Run)
        {
            act();
        }
    }

    public void StepFinished(StepReport report)
    {
    }
}
