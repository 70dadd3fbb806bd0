package shoal.engine.generate;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.sampling.SampledToken;
import shoal.engine.sampling.Sampler;
import shoal.engine.sampling.TokenHistory;

/**
 * Guesses tokens with the block that a model carries for that (multi-token prediction: DeepSeek-V3 report, section 2.2). The block reads
 * each token together with the model's final state of the position before. Guesses never change a text, so a state that is missing
 * after a fork or a failover is replaced by zeros. Gemma 4's block {@linkplain shoal.engine.model.ModelLayout#draftReadsModel reads the
 * model's keys and values}, and so needs no position of its own for a guess. One thread at a time.
 */
public final class MtpDrafter {
    private static final System.Logger LOG = System.getLogger(MtpDrafter.class.getName());

    /** While no draft is requested, the block reads so many positions at once, which makes it nearly free. */
    private static final int MOST_UNREAD = 32;

    /**
     * On a GPU each reading would change a graph and send the rows back. So the block reads only when it is to guess, and at most so many
     * last positions. The model's states have the earlier ones in them.
     */
    private static final int MOST_UNREAD_ON_DEVICE = 256;

    private static final TokenHistory NO_HISTORY = new TokenHistory(new int[0]);

    private final Stage block;
    private final int hidden;
    private final int width;
    private final boolean readsModel;
    private final boolean readsLate;
    private final float[] logits;
    private float[] modelStates = {};
    private float[] input = {};
    private float[] ownStates = {};
    private boolean picked;
    private boolean damaged;

    private MtpDrafter(Stage block) {
        this.block = block;
        hidden = block.config().hidden();
        width = block.inputWidth();
        readsModel = block.layout().draftReadsModel();
        readsLate = block.compiled().callsDriver() && !readsModel;
        logits = new float[block.outputWidth()];
    }

    /** Null if the stage has no draft block. */
    public static @Nullable MtpDrafter of(Stage stage) {
        Stage block = stage.draftBlock();
        return block == null ? null : new MtpDrafter(block);
    }

    /** A sampler that draws the same random numbers as the model's but needs no earlier tokens. */
    public static Sampler samplerLike(Sampling model) {
        return Sampler.of(new Sampling(model.temperature(), model.topK(), model.topP(), model.minP(), model.seed())
                .withLogitBias(model.logitBias()));
    }

    /** Whether it needs the states of all positions, or only of the last ones before a guess. */
    public boolean readsAll() {
        return !readsLate;
    }

    /** The batch of the last stage, changed so that {@link Text#follow} finds its final states afterwards. */
    public Batch observing(Batch batch) {
        modelStates = atLeast(modelStates, batch.tokenCount());
        return batch.withFinalStates(rows(modelStates, batch.tokenCount()));
    }

    /** The caller closes it. */
    public Text open() {
        return new Text(block.openSequence(), 0);
    }

    /** A logit behind the last guess. */
    float lastLogit(int token) {
        return (picked ? block.readLogits(0, logits) : logits)[token];
    }

    private float[] atLeast(float[] known, int rows) {
        return known.length >= rows * width ? known : new float[rows * width];
    }

    private MemorySegment rows(float[] values, int rows) {
        return MemorySegment.ofArray(values).asSlice(0, (long) Float.BYTES * rows * width);
    }

    /** What the block knows of one sequence. */
    public final class Text implements AutoCloseable {
        private final SequenceMemory memory;

        /** The model's rows from position {@link #read} on. */
        private final List<float[]> unread = new ArrayList<>();

        /** The position at which the block's memory begins; it is above 0 if earlier positions were computed elsewhere. */
        private int base;

        private int read;
        private float[] stateBefore = new float[width];

        private Text(SequenceMemory memory, int base) {
            this.memory = memory;
            this.base = base;
            read = base + memory.length();
        }

        /** A text that begins with the first positions of this one. The caller closes it. */
        public Text fork(int positions) {
            if (positions < base || damaged) {
                return open();
            }
            var child = new Text(memory.fork(Math.min(positions, read) - base), base);
            if (positions >= read) {
                child.stateBefore = stateBefore;
                child.unread.addAll(unread);
            }
            return child;
        }

        /** Notes a slice of the batch that was observed last. @param firstRow the slice's first token in that batch */
        public void follow(int firstPosition, int count, int firstRow) {
            if (damaged) {
                return;
            }
            int skipped = readsLate ? Math.max(0, count - MOST_UNREAD_ON_DEVICE) : 0;
            goTo(firstPosition + skipped);
            for (int row = firstRow + skipped; row < firstRow + count; row++) {
                unread.add(Arrays.copyOfRange(modelStates, row * width, (row + 1) * width));
            }
            if (readsLate) {
                forgetOldest();
                return;
            }
            // The end of a short slice may be a draft that is taken back.
            int sure = count > 1 + Slice.MAX_DRAFTED ? unread.size() : unread.size() - count;
            if (sure >= MOST_UNREAD) {
                int from = read;
                consume(sure);
                run(from, sure, Batch.Wanted.NONE, 0);
            }
        }

        private void forgetOldest() {
            if (unread.size() > MOST_UNREAD_ON_DEVICE) {
                List<float[]> oldest = unread.subList(0, unread.size() - MOST_UNREAD_ON_DEVICE / 2);
                stateBefore = oldest.getLast();
                read += oldest.size();
                base = read;
                oldest.clear();
            }
        }

        /** Guesses what follows a token that was just chosen for a position. */
        public int[] guess(int position, int token, int most, Sampler sampler) {
            if (most == 0 || damaged) {
                return new int[0];
            }
            goTo(position);
            int from = read;
            int last = unread.size();
            consume(last);
            if (readsModel) {
                if (position == base) {
                    return new int[0];
                }
                if (last > 1) {
                    run(from, last - 1, Batch.Wanted.NONE, 0);
                }
                // Every guess is made from the model's last position.
                from = position - 1;
                last = 0;
                System.arraycopy(stateBefore, 0, input, 0, width);
            }
            put(last, stateBefore, 0, token);
            var guesses = new int[Math.clamp(block.contextLength() - position, 0, most)];
            for (int i = 0; i < guesses.length; i++) {
                int picks = block.picks(sampler.deciding());
                run(from, last + 1, Batch.Wanted.LAST, picks);
                if (damaged) {
                    return new int[0];
                }
                guesses[i] = sample(sampler, picks, position + 1 + i).id();
                put(0, ownStates, last * width, guesses[i]);
                from += readsModel ? 0 : last + 1;
                last = 0;
            }
            return guesses;
        }

        private SampledToken sample(Sampler sampler, int picks, int position) {
            picked = picks > 0;
            return picked
                    ? sampler.sample(
                            TopLogits.read(MemorySegment.ofArray(logits), 0, picks),
                            () -> block.readLogits(0, logits),
                            position,
                            NO_HISTORY,
                            SamplingState.START)
                    : sampler.sample(logits, position, NO_HISTORY, SamplingState.START);
        }

        private void goTo(int position) {
            boolean gap = position < base || position > read + unread.size();
            if (gap || position < read) {
                base = gap ? position : base;
                read = position;
                stateBefore = new float[width];
            }
            unread.subList(position - read, unread.size()).clear();
        }

        /** Moves unread rows to the input, and leaves room there for one more. */
        private void consume(int count) {
            input = atLeast(input, count + 1);
            for (int row = 0; row < count; row++) {
                if (readsModel) {
                    System.arraycopy(unread.get(row), 0, input, row * width, width);
                } else {
                    put(row, stateBefore, 0, unread.get(row)[hidden]);
                }
                stateBefore = unread.get(row);
            }
            unread.subList(0, count).clear();
            read += count;
        }

        private void put(int row, float[] states, int offset, float token) {
            System.arraycopy(states, offset, input, row * width, hidden);
            input[row * width + hidden] = token;
        }

        private void run(int from, int count, Batch.Wanted wanted, int picks) {
            var batch = new Batch(
                    List.of(new Batch.Slice(memory, from - base, count, wanted, picks)),
                    new Batch.Input.Activations(rows(input, count)));
            if (wanted == Batch.Wanted.LAST) {
                ownStates = atLeast(ownStates, count);
                batch = batch.withFinalStates(rows(ownStates, count));
            }
            try {
                block.run(batch, MemorySegment.ofArray(logits));
            } catch (MalformedException noNumbers) {
                damaged = true;
                LOG.log(
                        System.Logger.Level.WARNING,
                        "the draft block is passed over, and the text stays the same: " + noNumbers.getMessage());
            }
        }

        @Override
        public void close() {
            memory.close();
        }
    }
}
