package shoal.verticles.api.routing;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TraceContext;
import shoal.verticles.bus.JobMessage;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.json.JsonMapper;

/**
 * Writes and reads the jobs and their news that travel in {@link ProxyFrame.ProxiedMessage}. docs/internals/PROTOCOL.md has the fields.
 */
final class ProxyMessageCodec {
    private static final int MAX_TEXT = ProxyFrame.ProxiedMessage.MAX_BYTES;
    private static final int MAX_ITEMS = GenerationFrame.Generate.MAX_PROMPT_BYTES;

    /** An image in a conversation is one long string. */
    private static final JsonMapper JSON = JsonMapper.builder(JsonFactory.builder()
                    .streamReadConstraints(StreamReadConstraints.builder()
                            .maxStringLength(MAX_TEXT)
                            .build())
                    .build())
            .build();

    /** The ordinal is the number on the wire. */
    private enum Kind {
        GENERATE,
        EMBED,
        FINISH,
        ACCEPTED,
        TOO_LONG,
        BAD_REQUEST,
        WAITING,
        SCORES,
        PIECE,
        ENDED,
        BROKEN,
        EMBEDDED,
        PREFILLING,
        DISCARD
    }

    private final ByteWriter out = new ByteWriter();

    private ProxyMessageCodec() {}

    static Frame write(JobMessage message) {
        var writer = new ProxyMessageCodec();
        writer.put(message);
        return new ProxyFrame.ProxiedMessage(writer.out.asBuffer());
    }

    /**
     * A job is followed by the file of its model, since a machine coordinates several; by its user, if it is an
     * embedding; and by its {@link JobMessage.Variant}, if it has one.
     */
    static Frame write(JobMessage.Job job, String model) {
        var writer = new ProxyMessageCodec();
        writer.put((JobMessage) job);
        writer.out.putText(model);
        if (job instanceof JobMessage.Embed) {
            writer.out.putText(job.user());
        }
        if (job instanceof JobMessage.StartGeneration text && text.variant() instanceof JobMessage.Variant variant) {
            writer.out.putSizedBytes(variant.preset().toBytes());
            writer.putOptional(
                    variant.projector(),
                    file -> writer.out
                            .putHash(file.infoHash())
                            .putHash(file.piecesRoot())
                            .putText(file.name())
                            .putVarint(file.size()));
        }
        return new ProxyFrame.ProxiedMessage(writer.out.asBuffer());
    }

    static boolean isDiscard(Frame frame) {
        return frame instanceof ProxyFrame.ProxiedMessage(ByteBuffer bytes)
                && bytes.hasRemaining()
                && bytes.get(bytes.position()) == Kind.DISCARD.ordinal();
    }

    private ByteWriter begin(Kind kind) {
        return out.putByte(kind.ordinal());
    }

    private void put(JobMessage message) {
        switch (message) {
            case JobMessage.StartGeneration job -> put(job);
            case JobMessage.Embed job -> {
                begin(Kind.EMBED);
                putOptional(job.query(), out::putText);
                putList(job.inputs(), this::put);
                putOptional(job.truncate(), this::putFlag);
                out.putVarint(job.maxTokens()).putVarint(job.dimensions());
            }
            case JobMessage.CancelGeneration _ -> begin(Kind.DISCARD);
            case JobMessage.FinishGeneration _ -> begin(Kind.FINISH);
            case JobMessage.GenerationAccepted(
                    String model,
                    JobMessage.Tokenized prompt,
                    List<JobMessage.Warning> warnings) -> {
                begin(Kind.ACCEPTED).putText(model);
                putTokens(prompt.ids());
                putList(
                        prompt.ids().stream().distinct().toList(),
                        id -> out.putVarint(id)
                                .putSizedBytes(prompt.vocabulary().apply(id)));
                putList(warnings, this::put);
            }
            case JobMessage.PromptTooLong(int tokens, int context) ->
                begin(Kind.TOO_LONG).putVarint(tokens).putVarint(context);
            case JobMessage.BadRequest(String why) -> begin(Kind.BAD_REQUEST).putText(why);
            case JobMessage.GenerationEvent.Prefilling(
                    String text,
                    int percent,
                    List<String> machines,
                    boolean isOfPictures) -> {
                begin(Kind.PREFILLING).putText(text).putVarint(percent + 1);
                putList(machines, out::putText);
                putFlag(isOfPictures);
            }
            case JobMessage.Waiting waiting -> begin(Kind.WAITING).putText(waiting.reason());
            case JobMessage.GenerationEvent.PromptScored(var scores) -> {
                begin(Kind.SCORES);
                putList(scores, this::putLogprobs);
            }
            case JobMessage.GenerationEvent.Token piece -> {
                begin(Kind.PIECE);
                putList(piece.events(), this::put);
                putLogprobs(piece.logprobs());
                piece.token().write(out);
                piece.provenance().write(out);
                out.putVarint(piece.cachedTokens() + 1L);
            }
            case JobMessage.GenerationEvent.Ended end -> put(end);
            case JobMessage.GenerationEvent.Failed(ErrorCode code, String why) ->
                begin(Kind.BROKEN).putVarint(code.number()).putText(why);
            case JobMessage.Embedded(List<float[]> vectors, int tokens, List<JobMessage.Warning> warnings) -> {
                begin(Kind.EMBEDDED);
                putList(
                        vectors,
                        vector -> out.putVarint(vector.length).putBytes(Frame.floats(vector, 0, vector.length)));
                out.putVarint(tokens);
                putList(warnings, this::put);
            }
            default ->
                throw new IllegalArgumentException(message.getClass().getSimpleName() + " does not leave the process");
        }
    }

    private void put(JobMessage.StartGeneration job) {
        begin(Kind.GENERATE);
        put(job.prompt());
        FrameEncoder.putSampling(out.putVarint(job.maxTokens()), job.sampling());
        FrameEncoder.putSamplingValues(out, job.chosen());
        putList(job.stop(), out::putText);
        putFlag(job.endTokens().ignoresOwn());
        putTokens(List.copyOf(job.endTokens().further()));
        putOptional(
                job.truncation(),
                cut -> out.putVarint(cut.maxTokens()).putByte((cut.keepsStart() ? 1 : 0) | (cut.lenient() ? 2 : 0)));
        putFlag(job.logprobs());
        putFlag(job.scorePrompt());
        JobMessage.Client client = job.client();
        out.putText(client.answer()).putText(client.user());
        putOptional(client.form(), out::putText);
        putFlag(client.streamed());
        putFlag(client.receipt());
        putFlag(client.unstored());
        putOptional(client.trace(), trace -> out.putText(trace.traceparent()));
        putOptional(job.resumed(), resumed -> {
            putTokens(resumed.prompt());
            resumed.progress().write(out);
        });
    }

    private void put(JobMessage.Warning warning) {
        out.putText(warning.code()).putText(warning.message()).putVarint(warning.keptMessages());
    }

    private void put(JobMessage.Prompt prompt) {
        switch (prompt) {
            case JobMessage.Prompt.Text(String text) -> out.putByte(0).putText(text);
            case JobMessage.Prompt.Tokens(List<Integer> ids) -> {
                out.putByte(1);
                putTokens(ids);
            }
            case JobMessage.Prompt.Gap gap -> {
                out.putByte(2).putText(gap.before()).putText(gap.after());
                putList(gap.excerpts(), each -> out.putText(each.name()).putText(each.text()));
            }
            case JobMessage.Prompt.Chat chat -> out.putByte(3).putSizedBytes(JSON.writeValueAsBytes(chat));
            case JobMessage.Prompt.Journalled(JournalFrame.JournalBegun begun) ->
                out.putByte(4).putSizedBytes(FrameEncoder.toBytes(begun));
        }
    }

    private void put(ReplyEvent event) {
        switch (event) {
            case ReplyEvent.Text(String text) -> out.putByte(0).putText(text);
            case ReplyEvent.Thought(String text) -> out.putByte(1).putText(text);
            case ReplyEvent.CallStart(String name) -> out.putByte(2).putText(name);
            case ReplyEvent.Arguments(String json) -> out.putByte(3).putText(json);
            case ReplyEvent.CallEnd(boolean valid) -> out.putByte(4).putByte(valid ? 1 : 0);
        }
    }

    private void put(JobMessage.GenerationEvent.Ended end) {
        begin(Kind.ENDED);
        putList(end.events(), this::put);
        out.putByte(end.reason().ordinal());
        putOptional(end.stopText(), out::putText);
        out.putVarint(end.tokens())
                .putVarint(end.cachedTokens())
                .putVarint(end.firstTokenMicros())
                .putVarint(end.totalMicros());
        putList(
                end.stages(),
                stage -> out.putHash(stage.node().hash())
                        .putVarint(stage.layers().first())
                        .putVarint(stage.layers().last())
                        .putText(stage.kernels()));
        out.putVarint(end.recoveries());
        putFlag(end.exact());
        putOptional(end.receipt(), out::putText);
    }

    private void putLogprobs(List<JobMessage.Logprob> logprobs) {
        putList(
                logprobs,
                each -> FrameEncoder.putFloat(
                        out.putVarint(each.token()).putSizedBytes(each.bytes()), each.logProbability()));
    }

    private void putTokens(List<Integer> tokens) {
        putList(tokens, token -> out.putVarint(token));
    }

    private void putFlag(boolean flag) {
        out.putByte(flag ? 1 : 0);
    }

    private <T> void putList(List<T> items, Consumer<T> each) {
        out.putVarint(items.size());
        items.forEach(each);
    }

    private <T> void putOptional(@Nullable T value, Consumer<T> put) {
        putFlag(value != null);
        if (value != null) {
            put.accept(value);
        }
    }

    /**
     * @param job the id that a job or a wish to finish gets here
     * @throws MalformedException if the frame holds no such message
     */
    static JobMessage read(Frame frame, String job) {
        return read(frame, job, Reader::message);
    }

    record Addressed(JobMessage.Job job, String model) {}

    /** @throws MalformedException if the frame holds no job */
    static Addressed readJob(Frame frame, String id) {
        return read(frame, id, reader -> {
            if (!(reader.message() instanceof JobMessage.Job job)) {
                throw new MalformedException("a proxy stream's first message is a job");
            }
            String model = reader.shortText();
            String user = job instanceof JobMessage.Embed ? reader.shortText() : job.user();
            return new Addressed(
                    job instanceof JobMessage.StartGeneration text
                                    && reader.in().remaining() > 0
                            ? text.of(reader.variant())
                            : job.by(user),
                    model);
        });
    }

    private static <T> T read(Frame frame, String job, Function<Reader, T> fields) {
        if (!(frame instanceof ProxyFrame.ProxiedMessage(ByteBuffer bytes))) {
            throw new MalformedException("a proxy stream takes messages here, not " + frame.type());
        }
        try {
            return fields.apply(new Reader(new ByteCursor(bytes), job));
        } catch (IllegalArgumentException | JacksonException wrong) {
            throw new MalformedException("a proxied message: " + wrong.getMessage(), wrong);
        }
    }

    private record Reader(ByteCursor in, String job) {
        JobMessage message() {
            return switch (Kind.values()[number(Kind.values().length - 1)]) {
                case GENERATE -> generation();
                case EMBED ->
                    new JobMessage.Embed(
                            job,
                            optional(this::text),
                            list(this::prompt),
                            Boolean.TRUE.equals(optional(this::flag)),
                            number(),
                            number(),
                            "");
                case DISCARD -> new JobMessage.CancelGeneration(job, true);
                case FINISH -> new JobMessage.FinishGeneration(job);
                case ACCEPTED -> new JobMessage.GenerationAccepted(text(), tokenized(), list(this::warning));
                case TOO_LONG -> new JobMessage.PromptTooLong(number(), number());
                case BAD_REQUEST -> new JobMessage.BadRequest(text());
                case PREFILLING ->
                    new JobMessage.GenerationEvent.Prefilling(text(), number(101) - 1, list(this::shortText), flag());
                case WAITING -> new JobMessage.Waiting(text(), false);
                case SCORES -> new JobMessage.GenerationEvent.PromptScored(list(this::logprobs));
                case PIECE ->
                    new JobMessage.GenerationEvent.Token(
                            list(this::event), logprobs(), ChosenToken.read(in), Provenance.read(in), number() - 1);
                case ENDED -> ended();
                case BROKEN -> new JobMessage.GenerationEvent.Failed(ErrorCode.ofNumber(number()), text());
                case EMBEDDED -> new JobMessage.Embedded(list(this::vector), number(), list(this::warning));
            };
        }

        private JobMessage.Warning warning() {
            return new JobMessage.Warning(text(), text()).keeping(number());
        }

        private JobMessage generation() {
            return new JobMessage.StartGeneration(
                    job,
                    prompt(),
                    number(GenerationFrame.Generate.MAX_TOKENS),
                    FrameDecoder.readSampling(in),
                    FrameDecoder.readSamplingValues(in),
                    FrameDecoder.readList(in, "stop texts", GenerationFrame.Generate.MAX_STOPS, 1, this::shortText),
                    new JobMessage.EndTokens(flag(), Set.copyOf(list(this::number))),
                    optional(this::truncation),
                    flag(),
                    flag(),
                    client(),
                    optional(() -> new JobMessage.Resumed(list(this::number), Progress.read(in))),
                    null);
        }

        private JobMessage.Client client() {
            return new JobMessage.Client(
                    shortText(),
                    shortText(),
                    optional(this::shortText),
                    flag(),
                    flag(),
                    flag(),
                    TraceContext.parse(optional(this::shortText)));
        }

        JobMessage.Variant variant() {
            return new JobMessage.Variant(
                    ModelPreset.parse(in.readSizedBytes("preset", 2 * ModelPreset.MAX_BYTES)),
                    optional(() -> new FileEntry(
                            in.readHash("info-hash"),
                            in.readHash("root"),
                            Metainfo.checkName(shortText()),
                            in.readVarint("size", 0, Varint.MAX))));
        }

        private JobMessage.Prompt prompt() {
            return switch (number(4)) {
                case 0 -> new JobMessage.Prompt.Text(text());
                case 1 -> new JobMessage.Prompt.Tokens(list(this::number));
                case 2 ->
                    new JobMessage.Prompt.Gap(
                            text(), text(), list(() -> new JobMessage.Prompt.Gap.Excerpt(text(), text())));
                case 3 -> JSON.readValue(bytes(), JobMessage.Prompt.Chat.class);
                default -> {
                    var frames = new ArrayList<Frame>();
                    new FrameDecoder(StreamKind.JOURNAL).feed(ByteBuffer.wrap(bytes()), frames::add);
                    if (frames.size() != 1 || !(frames.getFirst() instanceof JournalFrame.JournalBegun begun)) {
                        throw new MalformedException("a journalled prompt is no JOURNAL_BEGUN");
                    }
                    yield new JobMessage.Prompt.Journalled(begun);
                }
            };
        }

        private JobMessage.Tokenized tokenized() {
            List<Integer> ids = list(this::number);
            var vocabulary = new HashMap<Integer, byte[]>();
            list(() -> Map.entry(number(), bytes())).forEach(each -> vocabulary.put(each.getKey(), each.getValue()));
            return new JobMessage.Tokenized(ids, id -> vocabulary.getOrDefault(id, new byte[0]));
        }

        private ReplyEvent event() {
            return switch (number(4)) {
                case 0 -> new ReplyEvent.Text(text());
                case 1 -> new ReplyEvent.Thought(text());
                case 2 -> new ReplyEvent.CallStart(text());
                case 3 -> new ReplyEvent.Arguments(text());
                default -> new ReplyEvent.CallEnd(flag());
            };
        }

        private JobMessage ended() {
            return new JobMessage.GenerationEvent.Ended(
                    list(this::event),
                    StopReason.values()[number(StopReason.values().length - 1)],
                    optional(this::text),
                    number(),
                    number(),
                    in.readVarint("microseconds", 0, Varint.MAX),
                    in.readVarint("microseconds", 0, Varint.MAX),
                    list(() -> new JobMessage.StageRun(
                            new NodeId(in.readHash("node")), new LayerRange(number(), number()), text())),
                    number(),
                    flag(),
                    optional(this::text));
        }

        private List<JobMessage.Logprob> logprobs() {
            return list(() -> new JobMessage.Logprob(number(), bytes(), FrameDecoder.readFloat(in, "log probability")));
        }

        private float[] vector() {
            float[] vector = new float[in.readCount("values", MAX_ITEMS, Float.BYTES)];
            in.readSlice("values", vector.length * Float.BYTES)
                    .order(ByteOrder.LITTLE_ENDIAN)
                    .asFloatBuffer()
                    .get(vector);
            return vector;
        }

        private int number() {
            return number(Integer.MAX_VALUE);
        }

        private int number(int most) {
            return (int) in.readVarint("a number", 0, most);
        }

        private JobMessage.Truncation truncation() {
            int most = number();
            long bits = in.readVarint("truncation", 0, 3);
            return new JobMessage.Truncation(most, (bits & 1) != 0, (bits & 2) != 0);
        }

        private boolean flag() {
            return FrameDecoder.readFlag(in, "a flag");
        }

        private byte[] bytes() {
            return in.readSizedBytes("bytes", MAX_TEXT);
        }

        private String text() {
            return in.readText("a text", MAX_TEXT);
        }

        private String shortText() {
            return in.readText("a text", Frame.MAX_TEXT_BYTES);
        }

        private <T> List<T> list(Supplier<T> item) {
            return FrameDecoder.readList(in, "items", MAX_ITEMS, 1, item);
        }

        private <T> @Nullable T optional(Supplier<T> value) {
            return flag() ? value.get() : null;
        }
    }
}
