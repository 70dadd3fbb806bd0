package shoal.engine.make;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

/**
 * Which tensor gets which type in a file of a {@link FileType}: llama.cpp's rule for files quantised without an
 * importance matrix (src/llama-quant.cpp, llama_tensor_get_type, v0.9.0). What matters most to quality gets more bits:
 * the output matrix, and in the types _M and _L values and feed-forward outputs of some layers. Vectors, norms,
 * convolutions, the experts' gates and BERT's tables of positions and token types stay as they are. IQ1 to IQ3 follow
 * the rule with an importance matrix, which all but IQ3_S require.
 *
 * <p>It counts layers as it goes, so call it once per tensor, in the order of {@link #ordered}.
 */
final class Mixture {
    private static final Pattern LAYER = Pattern.compile("blk\\.([0-9]{1,9})\\..*");
    private static final Pattern VALUES = Pattern.compile("attn_(v|qkv|qkv_gate|kv_b)\\.weight");
    private static final Pattern NEVER_QUANTISED = Pattern.compile(
            "ssm_conv1d|altup|laurel|per_layer_model_proj|\\.loop_|"
                    + "(ffn_gate_inp|ffn_gate_tid2eid|shortconv\\.conv|indexer\\.[qk]_proj|attn_[kv]_conv|_post_conv|_clip|_res_query|attn_rel_bias)\\.weight");
    private static final int EXPERTS_OF_MIXTRAL = 8;
    private static final int LAYERS_OF_LLAMA_70B = 80;

    private final FileType type;
    private final boolean pure;
    private final int experts;
    private final int queriesPerKey;
    private final boolean llama70b;
    private final boolean tied;
    private int valuesSeen;
    private int downsSeen;
    private final int valuesCount;
    private final int downsCount;

    /** @param pure every matrix has the file's main type */
    Mixture(FileType type, boolean pure, Gguf model) {
        this.type = type;
        this.pure = pure;
        List<TensorInfo> tensors = model.tensors();
        String architecture = model.requiredText("general.architecture"); // It may be an adapter or a projector.
        int layers = model.intValue(architecture + ".block_count", 0);
        int heads = ofFirstLayer(model, architecture + ".attention.head_count", 1);
        int kvHeads = ofFirstLayer(model, architecture + ".attention.head_count_kv", heads);
        experts = model.intValue(architecture + ".expert_count", 0);
        queriesPerKey = kvHeads == 0 ? 0 : heads / kvHeads;
        llama70b = architecture.equals("llama") && layers == LAYERS_OF_LLAMA_70B && heads != kvHeads;
        tied = tensors.stream().noneMatch(tensor -> tensor.name().equals("output.weight"));
        valuesCount = (int)
                tensors.stream().filter(tensor -> givesValues(tensor.name())).count();
        downsCount = layers;
    }

    /** In the order that llama.cpp writes them: what is outside of the layers first, then layer by layer, each by name. */
    static List<TensorInfo> ordered(List<TensorInfo> tensors) {
        return tensors.stream()
                .sorted((a, b) -> {
                    int difference = Integer.compare(layer(a.name()), layer(b.name()));
                    return difference != 0 ? difference : a.name().compareTo(b.name());
                })
                .toList();
    }

    /** Whether the tensor is a matrix that gets a type of the mixture at all. */
    static boolean isMatrix(TensorInfo tensor) {
        String name = tensor.name();
        return name.endsWith("weight")
                && dimensionCount(tensor) >= 2
                && !name.endsWith("_norm.weight")
                && !name.endsWith("position_embd.weight")
                && !name.equals("token_types.weight")
                && !NEVER_QUANTISED.matcher(name).find();
    }

    /** The type that this tensor gets; its own if it is no matrix. */
    GgmlType typeOf(TensorInfo tensor) {
        if (!isMatrix(tensor)) {
            return tensor.type();
        }
        GgmlType wanted = type.most();
        // Models of one or two bits are trained so, with their embedding and their output.
        if (!pure && wanted.blockValues() > 1 && type != FileType.Q1_0 && type != FileType.Q2_0) {
            wanted = rule(tensor, wanted);
        }
        return fitting(wanted, tensor.dimensions().getFirst());
    }

    /** Rows that are no multiple of a block get a type of smaller blocks. */
    private static GgmlType fitting(GgmlType wanted, long columns) {
        if (columns % wanted.blockValues() == 0) {
            return wanted;
        }
        GgmlType smaller = switch (wanted) {
            case Q2_K, Q3_K, IQ4_XS, IQ3_S, IQ3_XXS, IQ2_S, IQ2_XS, IQ2_XXS, IQ1_M, IQ1_S -> GgmlType.IQ4_NL;
            case Q2_0, Q1_0, NVFP4 -> GgmlType.Q4_0;
            case Q4_K -> GgmlType.Q5_0;
            case Q5_K -> GgmlType.Q5_1;
            case Q6_K -> GgmlType.Q8_0;
            default -> GgmlType.F16;
        };
        return columns % smaller.blockValues() == 0 ? smaller : GgmlType.F16;
    }

    private GgmlType rule(TensorInfo tensor, GgmlType usual) {
        String name = tensor.name();
        boolean embedding = name.equals("token_embd.weight") || name.equals("per_layer_token_embd.weight");
        if (name.equals("output.weight") || tied && embedding) {
            return type == FileType.MXFP4
                            || usual == GgmlType.Q8_0
                            || tensor.dimensions().getFirst() % usual.blockValues() != 0
                    ? GgmlType.Q8_0
                    : belowThreeBits() || type == FileType.IQ3_XXS ? GgmlType.Q5_K : GgmlType.Q6_K;
        }
        if (type == FileType.MXFP4) {
            return name.contains("_exps.") ? GgmlType.MXFP4 : GgmlType.Q8_0;
        }
        if (belowThreeBits()) {
            return ruleBelowThreeBits(name, embedding, usual);
        }
        if (embedding) {
            return type == FileType.IQ3_XXS ? GgmlType.IQ3_S : usual;
        }
        if (givesValues(name)) {
            return values(usual);
        }
        if (name.contains("attn_k.weight") && experts == EXPERTS_OF_MIXTRAL) {
            return GgmlType.Q8_0;
        }
        if (name.contains("attn_k.weight") || name.contains("attn_q.weight")) {
            return type == FileType.IQ3_XXS ? GgmlType.IQ2_S : usual;
        }
        if (name.contains("ffn_down")) {
            return down(name, usual);
        }
        if (name.contains("attn_output.weight")) {
            return attentionOutput(usual);
        }
        return usual;
    }

    private boolean belowThreeBits() {
        return switch (type) {
            case IQ2_M, IQ2_S, IQ2_XS, IQ2_XXS, IQ1_M, IQ1_S -> true;
            default -> false;
        };
    }

    private GgmlType ruleBelowThreeBits(String name, boolean embedding, GgmlType usual) {
        GgmlType better = type == FileType.IQ2_M || type == FileType.IQ2_S ? GgmlType.IQ3_S : GgmlType.Q2_K;
        if (givesValues(name)) {
            return queriesPerKey >= 4 || experts >= 4 ? GgmlType.Q4_K : better;
        }
        if (name.contains("attn_k.weight") && experts == EXPERTS_OF_MIXTRAL) {
            return GgmlType.Q4_K;
        }
        if (name.contains("ffn_down")) {
            return downsSeen++ < downsCount / 8 ? better : usual;
        }
        if (name.contains("attn_output.weight")) {
            return experts == EXPERTS_OF_MIXTRAL ? GgmlType.Q5_K : attentionOutput(usual);
        }
        return embedding ? better : usual;
    }

    private GgmlType values(GgmlType usual) {
        int index = valuesSeen++;
        GgmlType found = switch (type) {
            case Q2_K -> queriesPerKey >= 4 ? GgmlType.Q4_K : GgmlType.Q3_K;
            case IQ3_S, IQ3_XXS -> queriesPerKey >= 4 ? GgmlType.Q4_K : usual;
            case Q3_K_M -> index < 2 ? GgmlType.Q5_K : GgmlType.Q4_K;
            case Q3_K_L -> GgmlType.Q5_K;
            case IQ4_NL, IQ4_XS -> queriesPerKey >= 4 ? GgmlType.Q5_K : usual;
            case Q4_K_M, Q5_K_M -> getsMore(index, valuesCount) ? GgmlType.Q6_K : usual;
            case Q4_K_S -> index < 4 ? GgmlType.Q5_K : usual;
            default -> usual;
        };
        if (llama70b && (found == GgmlType.Q3_K || found == GgmlType.Q4_K)) {
            found = GgmlType.Q5_K; // Eight query heads share it there.
        }
        return experts == EXPERTS_OF_MIXTRAL ? GgmlType.Q8_0 : found;
    }

    private GgmlType down(String name, GgmlType usual) {
        int index = experts > 1 ? Math.max(0, layer(name)) : downsSeen;
        downsSeen++;
        return switch (type) {
            case Q2_K -> GgmlType.Q3_K;
            case Q3_K_M -> index < downsCount / 16 ? GgmlType.Q5_K : GgmlType.Q4_K;
            case Q3_K_L -> GgmlType.Q5_K;
            case Q4_K_M, Q5_K_M -> getsMore(index, downsCount) ? GgmlType.Q6_K : usual;
            case IQ4_NL, IQ4_XS, Q4_K_S -> index < downsCount / 8 ? GgmlType.Q5_K : usual;
            default -> usual;
        };
    }

    private GgmlType attentionOutput(GgmlType usual) {
        if (experts == EXPERTS_OF_MIXTRAL) {
            return switch (type) {
                case Q2_K, Q3_K_S, Q3_K_M, Q4_K_S, Q4_K_M, IQ4_NL, IQ4_XS, IQ3_S, IQ3_XXS -> GgmlType.Q5_K;
                default -> usual;
            };
        }
        return switch (type) {
            case Q2_K -> GgmlType.Q3_K;
            case IQ1_M, IQ1_S -> GgmlType.IQ2_XXS;
            case IQ3_XXS, IQ2_M, IQ2_S -> GgmlType.IQ3_S;
            case Q3_K_M -> GgmlType.Q4_K;
            case Q3_K_L -> GgmlType.Q5_K;
            default -> usual;
        };
    }

    /** Selects the first and last eighth of the layers, and every third in between. */
    private static boolean getsMore(int index, int count) {
        return index < count / 8 || index >= 7 * count / 8 || (index - count / 8) % 3 == 2;
    }

    private static boolean givesValues(String name) {
        return VALUES.matcher(name).find();
    }

    private static int ofFirstLayer(Gguf model, String key, int absent) {
        return model.metadata().get(key) instanceof MetadataValue.Array perLayer && perLayer.size() > 0
                ? model.requiredInts(key)[0]
                : model.intValue(key, absent);
    }

    private static int dimensionCount(TensorInfo tensor) {
        int count = tensor.dimensions().size();
        while (count > 1 && tensor.dimension(count - 1) == 1) {
            count--;
        }
        return count;
    }

    private static int layer(String name) {
        Matcher matcher = LAYER.matcher(name);
        return matcher.matches() ? Integer.parseInt(matcher.group(1)) : -1;
    }
}
