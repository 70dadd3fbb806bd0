package shoal.bridge.model.arch;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.Pooling;
import shoal.bridge.model.Weights;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;

/**
 * The blocks that families are made of; a family's file calls them in its order. They pass three buffers to and fro: x, the
 * residual stream; normed, what a norm makes of it; delta, what attention or feed-forward give back.
 */
final class StageBlocks {
    /** Which norm a family has; the weights are {@code <name>.weight}, and {@code <name>.bias} if the file has it. */
    enum Norm {
        RMS,
        LAYER
    }

    /** The id of [SEP] where a file names none. */
    private static final int BERT_SEPARATOR = 102;

    private final ModelConfig config;
    private final LayerRange range;
    private final Weights weights;
    private final Norm norm;
    private final @Nullable Pooling pooling;
    private final StageProgram.Builder program = new StageProgram.Builder();
    private final Map<String, Slot> slots = new HashMap<>();
    private final Slot x;
    private final Slot normed;
    private final Slot delta;
    private Slot output;

    StageBlocks(ModelConfig config, LayerRange range, Weights weights, Norm norm) {
        this.config = config;
        this.range = range;
        this.weights = weights;
        this.norm = norm;
        pooling = Architectures.pooling(weights.header());
        x = slot("x", config.hidden());
        normed = slot("normed", config.hidden());
        delta = slot("delta", config.hidden());
        output = x;
    }

    /** 1 / sqrt(head size), as most families scale their scores. */
    static float usualScale(ModelConfig config) {
        return (float) (1 / Math.sqrt(config.headSize()));
    }

    /** The embedding, if the range begins with it. */
    void embed() {
        embed(1f);
    }

    /** As above, times a factor. */
    void embed(float factor) {
        if (range.first() == 0) {
            program.add(new Op.Embed(weights.matrix("token_embd.weight", config.vocabulary(), config.hidden()), x));
            if (factor != 1f) {
                program.add(new Op.Scale(x, factor));
            }
        }
    }

    /** BERT's embedding, if the range begins with it: the norm of the sum of token, token type and, if learned, position. */
    void embedWithTypes(boolean learnedPositions) {
        if (range.first() != 0) {
            return;
        }
        Gguf header = weights.header();
        program.add(new Op.Embed(weights.matrix("token_embd.weight", config.vocabulary(), config.hidden()), delta));
        if (weights.has("token_types.weight")) {
            int types = header.intValue("tokenizer.ggml.token_type_count", 2);
            boolean pairs = types > 1 && pooling != null && pooling.ranks();
            int separator = pairs ? header.intValue("tokenizer.ggml.seperator_token_id", BERT_SEPARATOR) : -1;
            program.add(new Op.AddTokenTypes(
                    weights.matrix("token_types.weight", types, config.hidden()), separator, delta));
        }
        if (learnedPositions) {
            program.add(new Op.AddPositions(
                    weights.matrix("position_embd.weight", config.contextLength(), config.hidden()), delta));
        }
        program.add(norm("token_embd_norm", delta, x));
    }

    /** The range's layers, in order. */
    List<Layer> layers() {
        List<Layer> layers = new ArrayList<>();
        for (int layer = range.first(); layer <= range.last(); layer++) {
            layers.add(new Layer(layer));
        }
        return layers;
    }

    /**
     * Output norm and matrix, if the range ends with them; the embedding again where a file has no output matrix. A file that names
     * a pooling gets that in place of the matrix.
     */
    void head() {
        if (isLast() && pooling != null) {
            program.add(norm("output_norm", x, normed));
            output = new PooledHead(program, weights, pooling).append(normed);
        } else if (isLast()) {
            Slot picked = slot("picked", config.hidden());
            Slot pickedNormed = slot("picked normed", config.hidden());
            output = slot("logits", config.vocabulary());
            String matrix = weights.has("output.weight") ? "output.weight" : "token_embd.weight";
            program.addHead(new Op.SelectRows(x, picked))
                    .addHead(norm("output_norm", picked, pickedNormed))
                    .addHead(new Op.MatMul(
                            weights.matrix(matrix, config.vocabulary(), config.hidden()),
                            weights.optionalVector("output.bias", config.vocabulary()),
                            pickedNormed,
                            output));
        }
    }

    /** The head of an encoder whose layers end with a norm, if the range ends with it. */
    void pool() {
        if (isLast()) {
            output = new PooledHead(program, weights, Objects.requireNonNull(pooling)).append(x);
        }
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
        return program.build(x, output, new CacheShape(range.count(), config.kvHeads(), config.headSize()));
    }

    private boolean isLast() {
        return range.last() == config.layers() - 1;
    }

    private Slot slot(String name, int width) {
        return slots.computeIfAbsent(name, key -> program.slot(key, width));
    }

    private Op norm(String name, Slot in, Slot out) {
        float[] weight = weights.vector(name + ".weight", in.width());
        return switch (norm) {
            case RMS -> new Op.RmsNorm(in, weight, config.normEpsilon(), out);
            case LAYER ->
                new Op.LayerNorm(
                        in, weight, weights.optionalVector(name + ".bias", in.width()), config.normEpsilon(), out);
        };
    }

    /** The blocks of one layer. Tensor names are without {@code blk.<layer>.} and {@code .weight}. */
    final class Layer {
        private final int index;
        private final Slot queries = slot("queries", config.heads() * config.headSize());
        private final Slot keys = slot("keys", config.kvHeads() * config.headSize());
        private final Slot values = slot("values", config.kvHeads() * config.headSize());
        private final Slot attended = slot("attended", config.heads() * config.headSize());

        /** What attention and the feed-forward block read. */
        private Slot input = x;

        private Layer(int index) {
            this.index = index;
        }

        /** Counts from 0 over the whole model. */
        int index() {
            return index;
        }

        /** input = norm(x). A layer that never calls this reads x itself. */
        void norm(String name) {
            program.add(StageBlocks.this.norm(block(name), x, normed));
            input = normed;
        }

        /** x = norm(x + delta). */
        void addDeltaAndNorm(String name) {
            program.add(new Op.Add(x, delta));
            program.add(StageBlocks.this.norm(block(name), delta, x));
        }

        /** delta = norm(delta), RMS. */
        void normDelta(String name) {
            program.add(runs(delta, name, config.hidden()));
        }

        /** From input, by three matrices or by one with the rows of all three; with biases where the file has them. */
        void project() {
            if (!weights.has(block("attn_q.weight")) && weights.isExpected(block("attn_qkv.weight"))) {
                fusedPart("attn_q", 0, queries);
                fusedPart("attn_k", queries.width(), keys);
                fusedPart("attn_v", queries.width() + keys.width(), values);
            } else {
                linear("attn_q", input, queries);
                linear("attn_k", input, keys);
                linear("attn_v", input, values);
            }
        }

        /** Some files fuse the matrices and keep three biases. */
        private void fusedPart(String name, int firstRow, Slot out) {
            int all = queries.width() + keys.width() + values.width();
            String fusedBias = block("attn_qkv.bias");
            program.add(new Op.MatMul(
                    weights.matrixRows(block("attn_qkv.weight"), all, input.width(), firstRow, out.width()),
                    weights.isExpected(fusedBias)
                            ? weights.vectorPart(fusedBias, all, firstRow, out.width())
                            : weights.optionalVector(block(name + ".bias"), out.width()),
                    input,
                    out));
        }

        /** RMS norm over each head of queries and of keys. */
        void normHeads() {
            program.add(runs(queries, "attn_q_norm", config.headSize()));
            program.add(runs(keys, "attn_k_norm", config.headSize()));
        }

        /** RMS norm over all queries, and over all keys, of a token. */
        void normProjections() {
            program.add(runs(queries, "attn_q_norm", queries.width()));
            program.add(runs(keys, "attn_k_norm", keys.width()));
        }

        void rope(RopeTable table) {
            program.add(new Op.Rope(queries, config.heads(), config.headSize(), table));
            program.add(new Op.Rope(keys, config.kvHeads(), config.headSize(), table));
        }

        /** delta = output matrix times attention. In a model that is not causal, a window is centred on its token. */
        void attend(Op.Scores scores) {
            int cacheLayer = index - range.first();
            program.add(new Op.Store(cacheLayer, keys, values));
            if (pooling == null || pooling.causal()) {
                program.add(new Op.Attention(cacheLayer, queries, config.heads(), scores, attended));
            } else if (scores.softCap() == 0 && scores.sinks() == null) {
                int reach = scores.window() == 0 ? Integer.MAX_VALUE : scores.window() / 2;
                program.add(new Op.BidirectionalAttention(
                        cacheLayer, queries, config.heads(), scores.scale(), reach, attended));
            } else {
                throw new MalformedException(
                        config.architecture()
                                + ".attention.causal is false, which is not supported with soft caps or sinks; use another model");
            }
            linear("attn_output", attended, delta);
        }

        /** One number per query head, for {@link Op.Scores}. */
        float[] sinks() {
            return weights.vector(block("attn_sinks.weight"), config.heads());
        }

        void scaleDelta(float factor) {
            program.add(new Op.Scale(delta, factor));
        }

        /** x += delta. */
        void addDelta() {
            program.add(new Op.Add(delta, x));
        }

        /** delta = down(gating(gate(input), up(input))). */
        void gated(Op.Gating gating) {
            Slot gate = slot("gate", config.feedForward());
            Slot up = slot("up", config.feedForward());
            linear("ffn_gate", input, gate);
            linear("ffn_up", input, up);
            program.add(new Op.Gate(gate, up, gating));
            linear("ffn_down", gate, delta);
        }

        /** As above, gate and up being the first and second half of one matrix's rows, ffn_up. */
        void gatedFused(Op.Gating gating) {
            Slot gate = slot("gate", config.feedForward());
            Slot up = slot("up", config.feedForward());
            rows("ffn_up", 2 * config.feedForward(), 0, input, gate);
            rows("ffn_up", 2 * config.feedForward(), config.feedForward(), input, up);
            program.add(new Op.Gate(gate, up, gating));
            linear("ffn_down", gate, delta);
        }

        /** delta = down(gelu(up(input))). */
        void gelu(Function<Slot, Op> gelu) {
            Slot up = slot("up", config.feedForward());
            linear("ffn_up", input, up);
            program.add(gelu.apply(up));
            linear("ffn_down", up, delta);
        }

        /** delta = the chosen experts' outputs; biases where the file has them. */
        void experts(Op.Gating gating, boolean normalise) {
            int experts = config.experts();
            if (experts == 0) {
                throw new MalformedException(
                        config.architecture() + ".expert_count is 0, allowed 1.." + ModelConfig.MAX_EXPERTS);
            }
            program.add(new Op.Experts(
                    input,
                    new Op.Linear(
                            weights.matrix(block("ffn_gate_inp.weight"), experts, config.hidden()),
                            weights.optionalVector(block("ffn_gate_inp.bias"), experts)),
                    stacked("ffn_gate_exps", config.feedForward(), config.hidden()),
                    stacked("ffn_up_exps", config.feedForward(), config.hidden()),
                    stacked("ffn_down_exps", config.hidden(), config.feedForward()),
                    gating,
                    experts,
                    config.expertsUsed(),
                    normalise,
                    delta));
        }

        /** delta += sigmoid(one row times input) * a gated layer that every token goes through. */
        void addSharedExpert(Op.Gating gating, int width) {
            Slot gate = slot("shared gate", width);
            Slot up = slot("shared up", width);
            Slot share = slot("shared share", 1);
            Slot out = slot("shared out", config.hidden());
            linear("ffn_gate_shexp", input, gate);
            linear("ffn_up_shexp", input, up);
            program.add(new Op.Gate(gate, up, gating));
            linear("ffn_down_shexp", gate, out);
            linear("ffn_gate_inp_shexp", input, share);
            program.add(new Op.AddGated(out, share, delta));
        }

        private void linear(String name, Slot in, Slot out) {
            program.add(new Op.MatMul(
                    weights.matrix(block(name + ".weight"), out.width(), in.width()),
                    weights.optionalVector(block(name + ".bias"), out.width()),
                    in,
                    out));
        }

        private void rows(String name, int allRows, int firstRow, Slot in, Slot out) {
            program.add(new Op.MatMul(
                    weights.matrixRows(block(name + ".weight"), allRows, in.width(), firstRow, out.width()),
                    null,
                    in,
                    out));
        }

        private Op.Linear stacked(String name, int rows, int columns) {
            return new Op.Linear(
                    weights.stackedMatrix(block(name + ".weight"), config.experts(), rows, columns),
                    weights.optionalStackedVector(block(name + ".bias"), config.experts(), rows));
        }

        private Op runs(Slot slot, String name, int width) {
            return new Op.RmsNormRuns(slot, weights.vector(block(name + ".weight"), width), config.normEpsilon());
        }

        private String block(String name) {
            return "blk." + index + "." + name;
        }
    }
}
