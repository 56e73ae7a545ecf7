namespace PgCluster.Tests.Integration.Fixtures;

internal static class SoakRows
{
    /// <summary>Gives every row the trait Run=soak, except the samples.</summary>
    public static TheoryData<T1, T2> InSoakExcept<T1, T2>(this TheoryData<T1, T2> rows, params (T1, T2)[] samples)
    {
        Assert.Empty(samples.Except(rows.Select(row => row.Data)));
        foreach (var row in rows.Where(row => !samples.Contains(row.Data)))
        {
            row.Traits["Run"] = ["soak"];
        }

        return rows;
    }
}
