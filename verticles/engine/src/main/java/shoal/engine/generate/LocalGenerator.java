package shoal.engine.generate;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.LayerRange;
import shoal.codec.base.PictureSpan;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.StopTexts;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.TokenLogprob;
import shoal.core.draft.DraftPolicy;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.sampling.SampledToken;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;
import shoal.engine.vision.PictureFeed;

/**
 * A whole model in one process, cut into one stage or several. The source and the kernels are the caller's and outlive it. One
 * thread at a time.
 */
public final class LocalGenerator implements AutoCloseable {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    /** Tokens of a prompt that run together. */
    private static final int DEFAULT_CHUNK = 512;

    private static final int LONGEST_DRAFT = 16;

    private final Tokenizer tokenizer;
    private final List<Stage> stages;
    private final int chunk;
    private final @Nullable MtpDrafter draftBlock;
    private final DraftPolicy draftPolicy = new DraftPolicy();
    private final boolean needsSnapshots;
    private @Nullable PromptSource source;
    private LongSupplier clock = System::nanoTime;
    private int mostSnapshots = SnapshotPlan.MOST + SnapshotPlan.MOST_DRAFTED;

    private LocalGenerator(Tokenizer tokenizer, List<Stage> stages, int chunk) {
        this.tokenizer = tokenizer;
        this.stages = stages;
        this.chunk = chunk;
        draftBlock = MtpDrafter.of(stages.getLast());
        needsSnapshots = stages.stream().anyMatch(stage -> stage.memory().snapshotBytes() > 0);
    }

    /** All layers in one stage. @throws shoal.codec.base.MalformedException as {@link Architectures#open} does */
    public static LocalGenerator open(TensorSource source, StageSettings settings) {
        return open(source, Tokenizers.of(source.header()), settings);
    }

    /** The same with the model's tokenizer, where that is there already. */
    public static LocalGenerator open(TensorSource source, Tokenizer tokenizer, StageSettings settings) {
        return open(source, tokenizer, settings, 1, DEFAULT_CHUNK);
    }

    /** As many stages of about as many layers, and prompts in chunks of so many tokens. The result is the same. */
    public static LocalGenerator open(TensorSource source, StageSettings settings, int stageCount, int chunk) {
        return open(source, Tokenizers.of(source.header()), settings, stageCount, chunk);
    }

    private static LocalGenerator open(
            TensorSource source, Tokenizer tokenizer, StageSettings settings, int stageCount, int chunk) {
        Architectures.requireGenerator(source.header());
        ModelConfig config = Architectures.config(source.header());
        if (stageCount < 1 || stageCount > config.layers() || chunk < 1) {
            throw new IllegalArgumentException(stageCount + " stages and chunks of " + chunk + " tokens, allowed 1.."
                    + config.layers() + " and 1 or more");
        }
        List<Stage> stages = new ArrayList<>();
        try {
            for (LayerRange range : LayerLoop.evenCut(source.header(), stageCount)) {
                stages.add(Architectures.open(source, range, settings));
            }
            return new LocalGenerator(tokenizer, stages, chunk);
        } catch (RuntimeException failure) {
            stages.forEach(Stage::close);
            throw failure;
        }
    }

    /**
     * One more token.
     *
     * @param text the characters that can be shown now, perhaps none
     * @param logprob natural logarithm of the token's probability by the model
     * @param top the likeliest tokens, as many as were asked for
     */
    public record Token(int id, String text, float logprob, List<TokenLogprob> top) {}

    /** Receives the tokens of a generation. */
    @FunctionalInterface
    public interface Listener {
        void token(Token token);

        /**
         * Asked before each token and before each part of a long prompt; false ends the generation. While this call lasts, another thread
         * may use the generator with another context.
         */
        default boolean wantsMore() {
            return true;
        }
    }

    /** As {@link Stage#passedOver}. */
    public List<String> passedOver() {
        return stages.getLast().passedOver();
    }

    /** Which layers run where, if that is not all on what was asked for first; else empty. */
    public String placement() {
        return stages.stream()
                .map(Stage::placement)
                .filter(place -> !place.isEmpty())
                .collect(Collectors.joining("; "));
    }

    /** Bounds the snapshots of each context. With fewer of them, drafts are shorter and more of a changed prompt is prefilled again. */
    public void limitSnapshots(long most) {
        mostSnapshots = Math.clamp(most, SnapshotPlan.RESERVED, SnapshotPlan.MOST + SnapshotPlan.MOST_DRAFTED);
    }

    /** Drafts are chosen by measured times, so only a given clock makes them repeatable. */
    void timeBy(LongSupplier nanos) {
        clock = nanos;
    }

    /** The most tokens that a context can take back one by one. */
    int longestDraft() {
        return needsSnapshots
                ? Math.clamp(mostSnapshots - SnapshotPlan.RESERVED, 1, SnapshotPlan.MOST_DRAFTED)
                : LONGEST_DRAFT;
    }

    /** The stage that has all layers. @throws IllegalStateException if the model is cut into several */
    public Stage onlyStage() {
        if (stages.size() != 1) {
            throw new IllegalStateException("the model is cut into " + stages.size() + " stages");
        }
        return stages.getFirst();
    }

    /** What decides the bits of its first stage. */
    public Arithmetic arithmetic() {
        return stages.getFirst().arithmetic();
    }

    /** Asks this source before each prompt without pictures. The model must be in one stage. */
    public void takePromptsFrom(PromptSource elsewhere) {
        onlyStage();
        source = elsewhere;
    }

    public Tokenizer tokenizer() {
        return tokenizer;
    }

    public int contextLength() {
        return stages.getFirst().contextLength();
    }

    /**
     * Continues a raw prompt: the model's own rule about its first token, special tokens in it recognised, no chat template.
     *
     * @throws IllegalArgumentException past the context length, naming both numbers, or for a prompt without any token
     */
    public Generation generate(String prompt, int maxTokens, Sampling sampling, Listener listener) {
        return generate(GenerationRequest.of(tokenizer.encode(prompt, true, true), maxTokens, sampling), listener);
    }

    /** As {@link #generate(GenerationRequest, Context, Listener)}, in a context of its own. */
    public Generation generate(GenerationRequest request, Listener listener) {
        try (var context = new Context(false)) {
            return generate(request, context, listener);
        }
    }

    /**
     * Continues a prompt. What the context holds of it is not computed again.
     *
     * @throws IllegalArgumentException past the context length, naming both numbers, or for a prompt without any token
     * @throws shoal.codec.base.MalformedException if there is a grammar that cannot be read
     */
    public Generation generate(GenerationRequest request, Context context, Listener listener) {
        requireRoom(request.prompt().length, request.contextShift() ? 0 : request.maxTokens());
        if (source != null && context.spans().isEmpty()) {
            context.resume(source, request.prompt(), listener::wantsMore);
        }
        return new Generating(request, context, listener).run();
    }

    /** Keys and values of a sequence, kept from one prompt to the next; the caller closes it. */
    public Context openContext() {
        return new Context(true);
    }

    /** The logits behind the last of these tokens. */
    public float[] logits(int[] tokens) {
        requireRoom(tokens.length, 0);
        try (var context = new Context(false)) {
            return context.logitsBehind(tokens, tokens.length);
        }
    }

    private static void copyRow(MemorySegment output, int row, float[] logits) {
        MemorySegment.copy(output, FLOAT, row * TopLogits.rowBytes(0, logits.length), logits, 0, logits.length);
    }

    private void requireRoom(int promptTokens, int maxTokens) {
        if (promptTokens == 0) {
            throw new IllegalArgumentException("the prompt has no tokens; give some text");
        }
        if (promptTokens > contextLength()) {
            throw new IllegalArgumentException("the prompt has " + promptTokens + " tokens, but the context length is "
                    + contextLength() + "; shorten the prompt");
        }
        if ((long) promptTokens + maxTokens > contextLength()) {
            throw new IllegalArgumentException("the prompt's " + promptTokens + " tokens and " + maxTokens
                    + " new ones are " + ((long) promptTokens + maxTokens) + ", but the context length is "
                    + contextLength() + "; shorten the prompt or ask for fewer tokens");
        }
    }

    @Override
    public void close() {
        stages.forEach(Stage::close);
    }

    /** One generation. */
    private final class Generating {
        private final GenerationRequest request;
        private final Context context;
        private final Listener listener;
        private final Sampler sampler;
        private final Sampler guessing;

        /** How many of a row's highest logits the last stage picks, since they decide alone; 0 for all logits. */
        private final int picks;

        /** Used where nothing is picked. */
        private final float[] logits;

        private final TokenHistory history;
        private final List<Integer> tokens = new ArrayList<>();
        private final StringBuilder text = new StringBuilder();
        private final Detokenizer detokenizer = new Detokenizer(tokenizer, true);
        private final StopTexts stops;
        private SamplingState state = SamplingState.START;

        /** What the model sees: the first windowSize of these; grows. */
        private int[] window;

        private int windowSize;
        private Generation.@Nullable Stop stop;
        private int drafted;
        private int accepted;

        private final LocalDrafts drafts;

        Generating(GenerationRequest request, Context context, Listener listener) {
            this.request = request;
            this.context = context;
            if (request.contextShift() && context.pictures != null) {
                throw new IllegalArgumentException("a context with pictures cannot be shifted");
            }
            this.listener = listener;
            Sampling sampling = request.sampling().banning(tokenizer.suppressed());
            this.sampler = Sampler.of(sampling, tokenizer)
                    .on(stages.getLast().compiled().threads());
            this.guessing = draftBlock == null ? sampler : MtpDrafter.samplerLike(sampling);
            this.history = new TokenHistory(request.prompt());
            this.drafts = new LocalDrafts(draftPolicy, clock, request, tokenizer, history);
            // Guesses change no token, so no answer waits for the draft block's weights.
            context.useDraftBlock(drafts.usesBlock() && stages.getLast().isWhole());
            Stage last = stages.getLast();
            this.picks = last.picks(sampler.deciding());
            this.logits = new float[last.outputWidth()];

            this.window = request.prompt().clone();
            this.windowSize = window.length;
            this.stops = new StopTexts(request.stop());
        }

        Generation run() {
            if (request.maxTokens() == 0) {
                stop = Generation.Stop.LENGTH;
            }
            while (stop == null) {
                if (windowSize >= contextLength() && tokens.size() > 0 && request.contextShift()) {
                    shift();
                }

                int[] draft = draft(windowSize);
                makeRoom(draft.length + 1);
                System.arraycopy(draft, 0, window, windowSize, draft.length);
                MemorySegment output = compute(draft.length);
                if (output == null) {
                    stop = Generation.Stop.CANCELLED;
                    break;
                }
                drafted += draft.length;
                if (!tokens.isEmpty()) {
                    drafts.computed();
                }
                int right = 0;
                for (SampledToken sampled : sample(output, draft)) {
                    int token = take(sampled);
                    if (stop != null) {
                        break;
                    }
                    window[windowSize++] = token;
                    if (right == draft.length || token != draft[right]) {
                        break;
                    }
                    right++;
                }
                accepted += right;
            }
            String rest = stops.next(detokenizer.end());
            text.append(rest).append(stops.end());
            return new Generation(boxed(request.prompt()), tokens, text.toString(), stop, drafted, accepted);
        }

        /** Returns null if the listener wants no more, or a wait for weights was cancelled. */
        private @Nullable MemorySegment compute(int guesses) {
            try {
                return context.run(window, windowSize, windowSize + guesses, 1 + guesses, picks, listener::wantsMore);
            } catch (CancellationException stopped) {
                context.clear(); // The batch has passed only some of the layers.
                return null;
            }
        }

        /** Keeps the first token, which begins the text, and the later half of the others. */
        private void shift() {
            int first = window[0] == tokenizer.beginOfText() ? 1 : 0;
            int from = first + (windowSize - first + 1) / 2;
            System.arraycopy(window, from, window, first, windowSize - from);
            windowSize -= from - first;
        }

        private void makeRoom(int more) {
            if (windowSize + more > window.length) {
                window = Arrays.copyOf(window, 2 * (windowSize + more));
            }
        }

        private int[] draft(int windowSize) {

            MtpDrafter.Text block = context.blockText;
            // The context shifts as soon as it is full, also behind a draft that is all right.
            int room = Math.min(contextLength() - windowSize, request.maxTokens() - tokens.size()) - 1;
            int most = Math.clamp(room, 0, longestDraft());
            if (tokens.isEmpty()) {
                return new int[0];
            }
            try {
                return drafts.next(
                        most,
                        block == null
                                ? null
                                : depth -> block.guess(windowSize - 1, window[windowSize - 1], depth, guessing));
            } catch (CacheLostException lost) {
                context.clear();
                return new int[0];
            }
        }

        /** Samples as far as the draft is right, before the listener can let another generation take the device and its logits. */
        private List<SampledToken> sample(MemorySegment output, int[] draft) {
            var chosen = new ArrayList<SampledToken>();
            int known = history.size();
            for (int row = 0;
                    row == 0 || (row <= draft.length && chosen.getLast().id() == draft[row - 1]);
                    row++) {
                chosen.add(
                        sample(output, row, row == 0 ? state : chosen.getLast().next()));
                if (tokenizer.endOfGeneration().contains(chosen.getLast().id())) {
                    break;
                }
                history.add(chosen.getLast().id());
            }
            history.truncate(known);
            return chosen;
        }

        private SampledToken sample(MemorySegment output, int row, SamplingState before) {
            if (picks == 0) {
                copyRow(output, row, logits);
                return sampler.sample(logits, history, before);
            }
            TopLogits top = TopLogits.read(output, row * TopLogits.rowBytes(picks, logits.length), picks);
            return sampler.sample(top, () -> stages.getLast().readLogits(row, logits), history.size(), history, before);
        }

        /** Tells the next token, or sets why it ends. */
        private int take(SampledToken sampled) {
            if (!listener.wantsMore()) {
                stop = Generation.Stop.CANCELLED;
                return -1;
            }
            state = sampled.next();
            int id = sampled.id();
            if (tokenizer.endOfGeneration().contains(id)) {
                stop = Generation.Stop.EOS;
                return id;
            }
            history.add(id);
            drafts.chosen(id);
            tokens.add(id);
            String shown = stops.next(detokenizer.next(id));
            text.append(shown);
            listener.token(new Token(id, shown, sampled.logprob(), sampled.top()));
            if (stops.stopped()) {
                stop = Generation.Stop.STOP;
            } else if (tokens.size() == request.maxTokens()) {
                stop = Generation.Stop.LENGTH;
            }
            return id;
        }
    }

    private static List<Integer> boxed(int[] values) {
        return Arrays.stream(values).boxed().toList();
    }

    /** One sequence through all stages, and which tokens it holds. One thread at a time. */
    public final class Context implements AutoCloseable {
        private final List<SequenceMemory> sequences = new ArrayList<>();
        private int[] held = new int[0];
        private int heldCount;
        private MemorySegment[] outputs = new MemorySegment[0];
        private float[] lastRow = new float[0];

        private final SnapshotPlan plan = new SnapshotPlan();
        private MtpDrafter.@Nullable Text blockText;
        private @Nullable PictureFeed pictures;
        private long computed;

        /** Whether further prompts may follow. Otherwise only drafts need snapshots. */
        private final boolean lasting;

        private Context(boolean lasting) {
            this.lasting = lasting;
            for (Stage stage : stages) {
                sequences.add(stage.openSequence());
            }
        }

        private void clear() {
            close();
            sequences.clear();
            stages.forEach(stage -> sequences.add(stage.openSequence()));
            heldCount = 0;
        }

        private void resume(PromptSource from, int[] prompt, BooleanSupplier goesOn) {
            int same = Arrays.mismatch(held, 0, heldCount, prompt, 0, prompt.length);
            SequenceMemory memory = from.beginning(prompt, resumePoint(same < 0 ? prompt.length : same), goesOn);
            if (memory != null) {
                close();
                sequences.set(0, memory);
                held = prompt.clone();
                heldCount = memory.length();
                plan.hold(boxed(memory.snapshots()));
            }
        }

        /** How many of a prompt's first tokens it would not compute again. The last one is always computed. */
        public int reusable(int[] prompt) {
            int same = Arrays.mismatch(held, 0, heldCount, prompt, 0, prompt.length);
            return resumePoint(Math.clamp(prompt.length - 1, 0, same < 0 ? heldCount : same));
        }

        /** Positions that have passed the stages, those that were prefilled again included. */
        long computedPositions() {
            return computed;
        }

        /** Names the pictures of the next prompt, or none. Their tokens are all alike, so what follows a changed one is forgotten. */
        public void show(@Nullable PictureFeed next) {
            List<PictureSpan> before = spans();
            pictures = next;
            heldCount = Math.min(heldCount, PictureSpan.commonPrefix(before, spans()));
        }

        private List<PictureSpan> spans() {
            return pictures == null ? List.of() : pictures.spans();
        }

        private void useDraftBlock(boolean use) {
            if (use && blockText == null && draftBlock != null) {
                blockText = draftBlock.open();
            } else if (!use && blockText != null) {
                blockText.close();
                blockText = null;
            }
        }

        /** The logits behind the last of these tokens; valid until the next call. @param sure as for {@link #run} */
        float[] logitsBehind(int[] tokens, int sure) {
            if (lastRow.length == 0) {
                lastRow = new float[stages.getLast().outputWidth()];
            }
            copyRow(Objects.requireNonNull(run(tokens, sure, tokens.length, 1, 0, () -> true)), 0, lastRow);
            return lastRow;
        }

        /**
         * What is wanted behind each of the last rows of the first count tokens, row after row; valid until the next call. Only those
         * are computed that the context does not hold.
         *
         * @param sure how many of the tokens are no guesses; each later one can be taken back
         * @param picks of a row's highest logits, as {@link TopLogits}; 0 for whole rows
         * @param goesOn asked before each part of a long prompt
         * @return null if it does not go on; what was computed is kept
         */
        @Nullable MemorySegment run(int[] tokens, int sure, int count, int rows, int picks, BooleanSupplier goesOn) {
            try {
                return runOnce(tokens, sure, count, rows, picks, goesOn);
            } catch (CacheLostException lost) {
                clear();
                return runOnce(tokens, sure, count, rows, picks, goesOn);
            }
        }

        private @Nullable MemorySegment runOnce(
                int[] tokens, int sure, int count, int rows, int picks, BooleanSupplier goesOn) {
            int firstRow = count - rows;
            int same = Arrays.mismatch(held, 0, heldCount, tokens, 0, count);
            int common = Math.min(same < 0 ? count : same, firstRow);
            int from = resumePoint(common);
            if (needsSnapshots && lasting && sure - from > 2) { // A step of an answer adds at most two sure tokens.
                plan.aim(tokens, sure, tokenizer.endOfGeneration(), from, common);
            }
            heldCount = from; // if it fails behind here, this much is sure
            while (from < firstRow && (rows > 1 || count - from > chunk)) {
                if (!goesOn.getAsBoolean()) {
                    return null;
                }
                int to = PictureSpan.batchEnd(spans(), from, Math.min(from + chunk, firstRow));
                runChunk(tokens, sure, from, to, Batch.Wanted.NONE, 0);
                from = to;
            }
            runChunk(tokens, sure, from, count, rows == 1 ? Batch.Wanted.LAST : Batch.Wanted.ALL, picks);
            return outputs[stages.size() - 1];
        }

        /** After a failure the stages differ, so each is asked until all agree. */
        private int resumePoint(int position) {
            int point = position;
            for (int i = 0; i < sequences.size(); i++) {
                point = sequences.get(i).resumePoint(point);
            }
            return point == position ? point : resumePoint(point);
        }

        private List<Integer> snapshots(int sure, int from, int to) {
            List<Integer> wanted = lasting
                    ? plan.wanted(Math.min(from, sure), Math.min(to, sure), Math.min(from, sure), sure)
                    : List.of();
            List<Integer> lengths = Stream.concat(IntStream.range(sure, to).boxed(), wanted.stream())
                    .distinct()
                    .limit(mostSnapshots)
                    .sorted()
                    .toList();
            plan.hold(lengths);
            return lengths;
        }

        private void runChunk(int[] tokens, int sure, int from, int to, Batch.Wanted wanted, int picks) {
            List<Integer> snapshots = needsSnapshots ? snapshots(sure, from, to) : List.of();
            Batch.Input input = new Batch.Input.Tokens(Arrays.copyOfRange(tokens, from, to));
            if (outputs.length == 0) {
                outputs = new MemorySegment[stages.size()];
                Arrays.fill(outputs, MemorySegment.NULL);
            }
            for (int i = 0; i < stages.size(); i++) {
                var slice = new Batch.Slice(sequences.get(i), from, to - from, wanted, picks);
                Snapshots.dropOthers(slice, snapshots);
                var batch = new Batch(List.of(Snapshots.taking(slice, snapshots)), input);
                if (i == 0 && pictures != null) {
                    batch = batch.withPictures(pictures.rows(from, to));
                }
                if (draftBlock != null && blockText != null && stages.get(i).isLast()) {
                    batch = draftBlock.observing(batch);
                }
                long bytes = stages.get(i).outputBytes(batch);
                if (outputs[i].byteSize() < bytes) {
                    outputs[i] = MemorySegment.ofArray(new float[Math.toIntExact(bytes / Float.BYTES)]);
                }
                stages.get(i).run(batch, outputs[i]);
                input = new Batch.Input.Activations(outputs[i]);
            }
            if (blockText != null) {
                blockText.follow(from, to - from, 0);
            }
            computed += to - from;
            if (held.length < to) {
                held = Arrays.copyOf(held, 2 * to);
            }
            System.arraycopy(tokens, from, held, from, to - from);
            heldCount = to;
        }

        @Override
        public void close() {
            useDraftBlock(false);
            sequences.forEach(SequenceMemory::close);
        }
    }
}
