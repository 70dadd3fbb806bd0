package shoal.engine.arch;

import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.PictureRow;
import shoal.engine.model.Pooling;
import shoal.engine.model.Weights;

/**
 * The beginning and the end of a stage's program; a family's file puts its {@link Layer}s between them. It unpacks and packs the rows
 * that the {@link ModelLayout} describes. The range after the last layer is the draft block, which is built by the same calls.
 */
final class StageBlocks extends Scope {
    /** Which norm a family has; the weights are {@code <name>.weight}, and {@code <name>.bias} if the file has it. */
    enum Norm {
        RMS,
        LAYER;

        void add(Scope scope, String name, Slot in, Slot out) {
            float[] weight = scope.vector(name, in.width());
            float epsilon = scope.config.normEpsilon();
            scope.add(
                    switch (this) {
                        case RMS -> new Op.RmsNorm(in, weight, epsilon, out);
                        case LAYER ->
                            new Op.LayerNorm(
                                    in,
                                    weight,
                                    scope.weights.optionalVector(scope.tensor(name + ".bias"), in.width()),
                                    epsilon,
                                    out);
                    });
        }
    }

    /** The id of [SEP] where a file names none. */
    private static final int BERT_SEPARATOR = 102;

    final LayerRange range;
    final Norm norm;
    final @Nullable Pooling pooling;
    final ModelLayout layout;
    final List<ModelLayout.Kept> kept;

    /** The residual stream, or all of them side by side. */
    final Slot x;

    /** The experts' matrices by their names, so that each pass of a loop gets the same ones. */
    final Map<String, PreparedWeights> stacks = new HashMap<>();

    private final StageProgram.Builder program;
    private final Slot input;
    private Slot output;

    StageBlocks(ModelConfig config, LayerRange range, Weights weights, Norm norm) {
        this(config, range, weights, norm, new StageProgram.Builder());
    }

    private StageBlocks(
            ModelConfig config, LayerRange range, Weights weights, Norm norm, StageProgram.Builder program) {
        super(config, weights, program);
        this.range = range;
        this.norm = norm;
        this.program = program;
        pooling = Architectures.pooling(weights.header());
        layout = Architectures.of(weights.header()).layout(config, metadata);
        kept = layout.keptBy(range);
        List<Slot> arriving = carriedInto(range.first());
        x = arriving.getFirst();
        output = x;
        input = isFirst() || arriving.size() == 1 ? x : slot("row", layout.rowWidth(range.first()));
        if (!input.equals(x)) {
            RowOp.Gather.split(input, arriving).forEach(this::add);
        }
    }

    /** 1 / sqrt(head size), as most families scale their scores. */
    static float usualScale(ModelConfig config) {
        return (float) (1 / Math.sqrt(config.headSize()));
    }

    boolean isFirst() {
        return range.first() == 0;
    }

    boolean isDraftBlock() {
        return range.first() == config.layers();
    }

    boolean isLast() {
        return range.last() >= config.layers() - 1;
    }

    private List<Slot> carriedInto(int layer) {
        return layout.carriedInto(layer).stream()
                .map(each -> slot(each.name(), each.width()))
                .toList();
    }

    /** The layout must carry them as far as they are read. */
    Slot ids() {
        return slot(ModelLayout.Builder.TOKEN_IDS, 1);
    }

    /** Columns of the {@link PictureRow}s, which the layout carries to later stages under this name. */
    Slot ofPictures(String name, int first, int width) {
        return isFirst() ? columns(name, pictures(), first, width) : slot(name, width);
    }

    private Slot pictures() {
        return slot("pictures", layout.pictureWidth());
    }

    /** The embedding, if the range begins with it; each residual stream starts as a copy of it. */
    void embed() {
        embed(1f);
    }

    /** As above, times a factor that does not apply to pictures. */
    void embed(float factor) {
        if (isDraftBlock()) {
            joinStateAndToken();
        }
        if (!isFirst()) {
            return;
        }
        Slot embedded = x.width() == config.hidden() ? x : slot("embedded", config.hidden());
        add(new Op.Embed(tokenMatrix("token_embd"), embedded));
        adaptEmbedding(embedded);
        if (factor != 1f) {
            scale(embedded, factor);
        }
        if (layout.carried().stream().anyMatch(each -> each.name().equals(ModelLayout.Builder.TOKEN_IDS))) {
            add(new RowOp.TokenIds(ids()));
        }
        if (layout.pictureWidth() > 0) {
            program.pictures(pictures());
            multiply(
                    embedded,
                    apply(columns("is text", pictures(), PictureRow.IS_PICTURE, 1), RowOp.Function.LINEAR, -1, 1));
            addTo(embedded, columns("delta", pictures(), PictureRow.VECTOR, config.hidden()));
        }
        if (!embedded.equals(x)) {
            gather(x.name(), x.width() / config.hidden(), RowOp.Columns.all(embedded));
        }
    }

    private void joinStateAndToken() {
        Slot token = slot("embedded", config.hidden());
        add(new ProductOp.Lookup(tokenMatrix(ownOfDraft("embed_tokens", "token_embd")), ids(), token));
        linear(
                ofDraft("eh_proj"),
                join("token and state", normed(ofDraft("enorm"), token), normed(ofDraft("hnorm"), x)),
                x);
    }

    private String ofDraft(String name) {
        return "blk." + config.layers() + ".nextn." + name;
    }

    /** A draft block shares the model's tensor unless it has its own. */
    private String ownOfDraft(String own, String shared) {
        return isDraftBlock() && has(ofDraft(own)) ? ofDraft(own) : shared;
    }

    PreparedWeights tokenMatrix(String name) {
        return weights.embeddings(name + ".weight", tokenRows(), config.hidden());
    }

    /** A file may pad its matrices beyond the tokens. */
    private int tokenRows() {
        return metadata.has("vocab_size_unpadded")
                ? metadata.bounded("vocab_size", null, config.vocabulary(), ModelConfig.MAX_VOCABULARY)
                : config.vocabulary();
    }

    /** BERT's embedding, if the range begins with it: the norm of the sum of token, token type and, if learned, position. */
    void embedWithTypes(boolean learnedPositions) {
        if (!isFirst()) {
            return;
        }
        Gguf header = weights.header();
        Slot sum = slot("delta", config.hidden());
        add(new Op.Embed(tokenMatrix("token_embd"), sum));
        adaptEmbedding(sum);
        if (has("token_types")) {
            int types = header.intValue("tokenizer.ggml.token_type_count", 2);
            boolean pairs = types > 1 && pooling != null && pooling.ranks();
            int separator = pairs ? header.intValue("tokenizer.ggml.seperator_token_id", BERT_SEPARATOR) : -1;
            add(new Op.AddTokenTypes(weights.matrix("token_types.weight", types, config.hidden()), separator, sum));
        }
        if (learnedPositions) {
            add(new Op.AddPositions(
                    weights.matrix("position_embd.weight", config.contextLength(), config.hidden()), sum));
        }
        norm.add(this, "token_embd_norm", sum, x);
    }

    /** The range's layers, in order. Each begins in the program when the loop reaches it. */
    Iterable<Layer> layers() {
        return () -> new Iterator<>() {
            private int next = range.first();

            @Override
            public boolean hasNext() {
                return next <= range.last();
            }

            @Override
            public Layer next() {
                program.beginLayer();
                return new Layer(StageBlocks.this, next++);
            }
        };
    }

    /**
     * Output norm and matrix, if the range ends with them; the embedding again where a file has no output matrix. A file that names
     * a pooling gets that in place of the matrix.
     */
    void head() {
        head((scope, in) -> {
            Slot normed = slot("final", config.hidden());
            norm.add(scope, ownOfDraft("shared_head_norm", "output_norm"), in, normed);
            return normed;
        });
    }

    /** @param finalState adds the operations that take the place of the output norm */
    void head(BiFunction<Scope, Slot, Slot> finalState) {
        if (isLast() && pooling != null) {
            output = new PooledHead(program, weights, pooling).append(finalState.apply(this, x));
        } else if (isLast()) {
            if (layout.hasDraftBlock()) {
                passToDraft(finalState.apply(this, x));
            }
            logits(x, finalState, ownOfDraft("shared_head_head", has("output") ? "output" : "token_embd"));
        }
    }

    /** Writes the {@link StageProgram#finalStates}: a row of the draft block that begins with this state. */
    void passToDraft(Slot state) {
        Slot[] row = carriedInto(config.layers()).toArray(Slot[]::new);
        row[0] = state;
        program.finalStates(join("final states", row));
    }

    /** The head: the named matrix times the final state of each wanted row. */
    void logits(Slot rows, BiFunction<Scope, Slot, Slot> finalState, String matrix) {
        var head = new Scope(this, "", true);
        Slot picked = slot("picked", rows.width());
        head.add(new Op.SelectRows(rows, picked));
        Slot state = finalState.apply(head, picked);
        output = slot("logits", config.vocabulary());
        head.product(matrix, tokenRows(), 0, weights.optionalVector("output.bias", config.vocabulary()), state, output);
    }

    /** The head of an encoder whose layers end with a norm, if the range ends with it. */
    void pool() {
        head((_, in) -> in);
    }

    void scaleLogits(float factor) {
        if (isLast() && pooling == null) {
            program.addHead(new Op.Scale(output, factor));
        }
    }

    /** 0 for none. */
    void capLogits(float cap) {
        if (isLast() && pooling == null && cap != 0) {
            program.addHead(new Op.SoftCap(output, cap));
        }
    }

    StageProgram build() {
        List<Slot> leaving = carriedInto(range.last() + 1);
        if (!isLast() && leaving.size() > 1) {
            output = join("row", leaving.toArray(Slot[]::new));
        }
        CacheShape cache = layout.cache(range, CacheType.F32);
        if (pooling != null
                && !pooling.causal()
                && !cache.equals(new CacheShape(range.count(), config.kvHeads(), config.headSize()))) {
            throw new MalformedException(metadata.name("attention.causal")
                    + " is false, which is not supported in this family; use another model");
        }
        return program.build(input, output, cache);
    }
}
