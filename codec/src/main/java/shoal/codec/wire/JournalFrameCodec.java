package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameDecoder.readFloat;
import static shoal.codec.wire.FrameDecoder.readSampling;
import static shoal.codec.wire.FrameEncoder.putFloat;
import static shoal.codec.wire.FrameEncoder.putSampling;
import static shoal.codec.wire.FrameFields.putStages;
import static shoal.codec.wire.FrameFields.putTop;
import static shoal.codec.wire.FrameFields.readStages;
import static shoal.codec.wire.FrameFields.readStopReason;
import static shoal.codec.wire.FrameFields.readStops;
import static shoal.codec.wire.FrameFields.readTokens;
import static shoal.codec.wire.FrameFields.readTop;

import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;

/** Reads and writes the frames of the coordinator's journal. */
final class JournalFrameCodec implements PayloadCodec {
    static final JournalFrameCodec INSTANCE = new JournalFrameCodec();

    private JournalFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case FOLLOW_JOURNAL -> new JournalFrame.FollowJournal(c.readHash("model"));
            case JOURNAL_OPENED -> new JournalFrame.JournalOpened((int) c.readVarint("term", 1, Integer.MAX_VALUE));
            case JOURNAL_PLACED ->
                new JournalFrame.JournalPlaced(c.readText("order", Frame.MAX_TEXT_BYTES), readStages(c));
            case JOURNAL_BEGUN -> {
                String id = c.readText("id", Frame.MAX_TEXT_BYTES);
                String form = c.readText("form", Frame.MAX_TEXT_BYTES);
                String user = c.readText("user", Frame.MAX_TEXT_BYTES);
                List<Integer> prompt = readTokens(c, "prompt tokens", GenerationFrame.Generate.MAX_PROMPT_BYTES);
                int maxTokens = (int) c.readVarint("max tokens", 1, GenerationFrame.Generate.MAX_TOKENS);
                Sampling sampling = readSampling(c);
                yield new JournalFrame.JournalBegun(
                        id,
                        form,
                        user,
                        prompt,
                        maxTokens,
                        sampling,
                        readStops(c),
                        readFlag(c, "chances"),
                        c.readText("continuation", Frame.MAX_TEXT_BYTES),
                        c.readText("tools", Sampling.MAX_GRAMMAR_BYTES));
            }
            case JOURNAL_TOKEN ->
                new JournalFrame.JournalToken(
                        c.readText("id", Frame.MAX_TEXT_BYTES),
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE),
                        readFloat(c, "log probability"),
                        readTop(c),
                        new SamplingState(readFloat(c, "mu")));
            case JOURNAL_ENDED ->
                new JournalFrame.JournalEnded(
                        c.readText("id", Frame.MAX_TEXT_BYTES), readFlag(c, "whole"), readStopReason(c));
            case JOURNAL_HEARD -> new JournalFrame.JournalHeard(c.readVarint("frames", 0, Varint.MAX));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case JournalFrame.FollowJournal f -> w.putHash(f.model());
            case JournalFrame.JournalOpened f -> w.putVarint(f.term());
            case JournalFrame.JournalPlaced f -> {
                w.putText(f.order());
                putStages(w, f.stages());
            }
            case JournalFrame.JournalBegun f -> {
                w.putText(f.id()).putText(f.form()).putText(f.user());
                w.putVarint(f.prompt().size());
                f.prompt().forEach(w::putVarint);
                w.putVarint(f.maxTokens());
                putSampling(w, f.sampling());
                w.putVarint(f.stop().size());
                f.stop().forEach(w::putText);
                w.putByte(f.chances() ? 1 : 0).putText(f.continuation()).putText(f.tools());
            }
            case JournalFrame.JournalToken f -> {
                w.putText(f.id()).putVarint(f.token());
                putFloat(w, f.logProbability());
                putTop(w, f.top());
                putFloat(w, f.state().mu());
            }
            case JournalFrame.JournalEnded f ->
                w.putText(f.id()).putByte(f.whole() ? 1 : 0).putByte(f.reason().ordinal());
            case JournalFrame.JournalHeard f -> w.putVarint(f.frames());
            default -> throw misplaced(frame.type());
        }
    }
}
