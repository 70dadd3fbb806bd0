package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFlag;
import static shoal.codec.wire.FrameDecoder.readFloat;
import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameDecoder.readSampling;
import static shoal.codec.wire.FrameDecoder.readSamplingValues;
import static shoal.codec.wire.FrameEncoder.putFloat;
import static shoal.codec.wire.FrameEncoder.putSampling;
import static shoal.codec.wire.FrameEncoder.putSamplingValues;
import static shoal.codec.wire.FrameFields.putStages;
import static shoal.codec.wire.FrameFields.putTop;
import static shoal.codec.wire.FrameFields.readStages;
import static shoal.codec.wire.FrameFields.readStopReason;
import static shoal.codec.wire.FrameFields.readStops;
import static shoal.codec.wire.FrameFields.readTokens;
import static shoal.codec.wire.FrameFields.readTop;

import java.nio.ByteBuffer;
import java.util.Objects;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.Varint;

/** Reads and writes the frames of a client's generation. */
final class GenerationFrameCodec implements PayloadCodec {
    static final GenerationFrameCodec INSTANCE = new GenerationFrameCodec();

    private GenerationFrameCodec() {}

    @Override
    public Frame read(FrameType type, ByteCursor c) {
        return switch (type) {
            case GENERATE -> {
                String prompt = c.readText("prompt", GenerationFrame.Generate.MAX_PROMPT_BYTES);
                int maxTokens = (int) c.readVarint("max tokens", 1, GenerationFrame.Generate.MAX_TOKENS);
                Sampling sampling = readSampling(c);
                yield new GenerationFrame.Generate(prompt, maxTokens, sampling, readStops(c));
            }
            case GENERATION_STARTED ->
                new GenerationFrame.GenerationStarted(
                        readTokens(c, "prompt tokens", GenerationFrame.Generate.MAX_PROMPT_BYTES), readStages(c));
            case GENERATED_TOKEN ->
                new GenerationFrame.GeneratedToken(
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE),
                        c.readText("text", 32 * 1024),
                        readFloat(c, "log probability"),
                        readTop(c),
                        readList(
                                c,
                                "tokens with bytes",
                                1 + Sampling.MAX_LOGPROBS,
                                1,
                                () -> ByteBuffer.wrap(c.readSizedBytes(
                                        "bytes of a token", GenerationFrame.GeneratedToken.MAX_TOKEN_BYTES))));
            case GENERATION_DONE ->
                new GenerationFrame.GenerationDone(
                        readStopReason(c),
                        c.readText("text", 32 * 1024),
                        c.readVarint("first token micros", 0, Varint.MAX),
                        c.readVarint("total micros", 0, Varint.MAX),
                        readFlag(c, "exact"));
            case ASK_PLAN ->
                new GenerationFrame.AskPlan(
                        (int) c.readVarint("sequences", 0, GenerationFrame.AskPlan.MAX_SEQUENCES + 1) - 1);
            case PLAN -> new GenerationFrame.Plan(c.readText("plan", GenerationFrame.Plan.MAX_BYTES));
            case ASK_SAMPLING -> new GenerationFrame.AskSampling();
            case SAMPLING_DEFAULTS -> new GenerationFrame.SamplingDefaults(readSamplingValues(c));
            case ASK_STATE -> new GenerationFrame.AskState(c.readHash("model"));
            case STATE_REPORT ->
                new GenerationFrame.StateReport(
                        c.readHash("model"),
                        CoordinatorState.values()[(int) c.readVarint("duty", 0, CoordinatorState.values().length - 1)],
                        c.readText("reason", Frame.MAX_TEXT_BYTES));
            case RESUME -> new GenerationFrame.Resume(Progress.read(c));
            case TOKEN_CONTEXT ->
                new GenerationFrame.TokenContext(Provenance.read(c), new SamplingState(readFloat(c, "mu")));
            case ASK_WAITING -> new GenerationFrame.AskWaiting();
            case WAITING -> new GenerationFrame.Waiting(c.readText("reason", Frame.MAX_TEXT_BYTES));
            case WANT_RECEIPT -> new GenerationFrame.WantReceipt();
            case RECEIPT -> new GenerationFrame.Receipt(c.readText("receipt", GenerationFrame.Receipt.MAX_BYTES));
            default -> throw misplaced(type);
        };
    }

    @Override
    public void write(ByteWriter w, Frame frame) {
        switch (frame) {
            case GenerationFrame.Generate f -> {
                w.putText(f.prompt()).putVarint(f.maxTokens());
                putSampling(w, f.sampling());
                w.putVarint(f.stop().size());
                f.stop().forEach(w::putText);
            }
            case GenerationFrame.GenerationStarted f -> {
                w.putVarint(f.promptTokens().size());
                f.promptTokens().forEach(w::putVarint);
                putStages(w, f.stages());
            }
            case GenerationFrame.GeneratedToken f -> {
                w.putVarint(f.token()).putText(f.text());
                putFloat(w, f.logProbability());
                putTop(w, f.top());
                w.putVarint(f.bytes().size());
                f.bytes().forEach(each -> w.putVarint(each.remaining()).putBytes(each.duplicate()));
            }
            case GenerationFrame.GenerationDone f -> {
                w.putByte(f.stopped().ordinal()).putText(f.text());
                w.putVarint(f.firstTokenMicros()).putVarint(f.totalMicros());
                w.putByte(f.exact() ? 1 : 0);
            }
            case GenerationFrame.AskPlan f -> w.putVarint(f.sequences() + 1);
            case GenerationFrame.Plan f -> w.putText(f.json());
            case GenerationFrame.AskSampling _ -> {}
            case GenerationFrame.SamplingDefaults f -> putSamplingValues(w, f.recommended());
            case GenerationFrame.AskWaiting _ -> {}
            case GenerationFrame.AskState f -> w.putHash(Objects.requireNonNullElse(f.model(), Hash256.ZERO));
            case GenerationFrame.StateReport f ->
                w.putHash(f.model()).putByte(f.duty().ordinal()).putText(f.reason());
            case GenerationFrame.Resume f -> f.progress().write(w);
            case GenerationFrame.TokenContext f -> {
                f.provenance().write(w);
                putFloat(w, f.state().mu());
            }
            case GenerationFrame.Waiting f -> w.putText(f.reason());
            case GenerationFrame.WantReceipt _ -> {}
            case GenerationFrame.Receipt f -> w.putText(f.json());
            default -> throw misplaced(frame.type());
        }
    }
}
