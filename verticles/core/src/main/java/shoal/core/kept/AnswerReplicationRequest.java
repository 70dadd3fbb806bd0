package shoal.core.kept;

import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.ProxyFrame;
import shoal.core.member.Roster;

/**
 * What one machine asks of another about a kept answer. docs/internals/PROTOCOL.md has the bytes.
 */
public sealed interface AnswerReplicationRequest {
    /** So many machines get a writer's news. */
    int COPIES = 2;

    int MAX_TERM = Short.MAX_VALUE;

    /** Asks what the receiver has. @param wantsCopy whether a whole answer is to come with the reply */
    record Probe(boolean wantsCopy) implements AnswerReplicationRequest {}

    /**
     * A writer's news or heartbeat.
     *
     * @param rank the receiver's place among the successors, from 1
     * @param ageSeconds since the answer's last news
     * @param origin comes with a snapshot
     */
    record Push(
            int rank,
            int term,
            int ageSeconds,
            AnswerTranscript.Delta delta,
            @Nullable AnswerRequestContext origin) implements AnswerReplicationRequest {}

    default byte[] toBytes() {
        var out = new ByteWriter();
        switch (this) {
            case Probe probe -> out.putVarint(0).putByte(probe.wantsCopy ? 1 : 0);
            case Push push -> {
                write(out.putVarint(push.rank).putVarint(push.term).putVarint(push.ageSeconds), push.delta);
                if (push.origin != null) {
                    write(out, push.origin);
                }
            }
        }
        return out.toBytes();
    }

    private static void write(ByteWriter out, AnswerTranscript.Delta delta) {
        AnswerTranscript.Growth growth = delta.growth();
        AnswerTranscript.End end = Objects.requireNonNullElse(delta.end(), new AnswerTranscript.End("", false));
        out.putVarint(delta.from().thought())
                .putVarint(delta.from().content())
                .putVarint(delta.from().tokens())
                .putText(delta.question().path())
                .putVarint(delta.question().body().remaining())
                .putBytes(delta.question().body().duplicate())
                .putVarint(growth.prompt().size());
        growth.prompt().forEach(out::putVarint);
        growth.progress().write(out);
        out.putText(growth.thought())
                .putText(growth.content())
                .putText(growth.warnings())
                .putText(end.event())
                .putByte(end.isWhole() ? 1 : 0);
    }

    private static void write(ByteWriter out, AnswerRequestContext origin) {
        out.putByte(origin.device().isPresent() ? 1 : 0);
        origin.device().ifPresent(out::putLong);
        out.putVarint(origin.audience().size());
        origin.audience().stream().sorted().forEach(machine -> out.putHash(machine.hash()));
    }

    /** @throws shoal.codec.base.MalformedException if the bytes are no such message */
    static AnswerReplicationRequest read(byte[] bytes) {
        var in = new ByteCursor(bytes);
        int rank = (int) in.readVarint("rank", 0, COPIES);
        return rank == 0
                ? new Probe(FrameDecoder.readFlag(in, "wants a copy"))
                : new Push(
                        rank,
                        (int) in.readVarint("term", 0, MAX_TERM),
                        (int) in.readVarint("age", 0, Integer.MAX_VALUE),
                        readDelta(in),
                        in.remaining() == 0 ? null : readOrigin(in));
    }

    private static AnswerTranscript.Delta readDelta(ByteCursor in) {
        Supplier<Integer> number = () -> (int) in.readVarint("a number", 0, Integer.MAX_VALUE);
        Supplier<String> text = () -> in.readText("a text", ProxyFrame.ProxiedAsk.MAX_BODY_BYTES);
        var from = new AnswerTranscript.Mark(number.get(), number.get(), number.get());
        var question = new AnswerTranscript.Question(
                text.get(), ByteBuffer.wrap(in.readSizedBytes("a question", ProxyFrame.ProxiedAsk.MAX_BODY_BYTES)));
        var growth = new AnswerTranscript.Growth(
                FrameDecoder.readList(in, "prompt", GenerationFrame.Generate.MAX_PROMPT_BYTES, 1, number),
                Progress.read(in),
                text.get(),
                text.get(),
                text.get());
        var end = new AnswerTranscript.End(text.get(), FrameDecoder.readFlag(in, "whole"));
        return new AnswerTranscript.Delta(from, question, growth, end.event().isEmpty() ? null : end);
    }

    private static AnswerRequestContext readOrigin(ByteCursor in) {
        return new AnswerRequestContext(
                FrameDecoder.readFlag(in, "has a device")
                        ? OptionalLong.of(in.readLong("device"))
                        : OptionalLong.empty(),
                Set.copyOf(FrameDecoder.readList(
                        in, "audience", Roster.MAX_MEMBERS, 1, () -> new NodeId(in.readHash("machine")))));
    }
}
