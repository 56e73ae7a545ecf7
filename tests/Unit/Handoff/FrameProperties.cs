using PgCluster.Handoff;
using PgCluster.Handoff.Protocol;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Handoff;

public sealed class FrameProperties : ParserProperties
{
    protected override Task TryAsync(Random random)
    {
        HandoffMessage message = random.Next(4) switch
        {
            0 => new HandoffMessage.Hello(Word(random), 0, (uint)random.Next(), Word(random)),
            1 => new HandoffMessage.Welcome(Word(random), 1, [new(Word(random), DescriptorKind.Listener, Word(random))]),
            2 => new HandoffMessage.State(random.Next(), Damage(random, new byte[16])),
            _ => new HandoffMessage.Refused(RefusalCode.NotNow, Word(random)),
        };
        var frame = Frame.Encode(message);

        Assert.Equal(frame, Frame.Encode(Frame.Decode(frame.AsSpan(Frame.HeaderBytes, Frame.ReadLength(frame)))));
        AssertNoneOr<HandoffException>(Record.Exception(() => Frame.Decode(Damage(random, frame[Frame.HeaderBytes..]))));
        return Task.CompletedTask;
    }
}
