package shoal.engine.convert;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The GGUF names of a {@link RenamedFamily}'s tensors. A name that is not listed stays, and the architecture refuses it if it has no use for it. */
final class TensorNames {
    /** Without the layer, the expert's number, and {@code .weight} or {@code .bias}. The block of the feed-forward layer is always "mlp". */
    private static final String USUAL = """
            embed_tokens=token_embd lm_head=output norm=output_norm
            input_layernorm=attn_norm post_attention_layernorm=ffn_norm post_feedforward_layernorm=post_ffw_norm
            self_attn.q_proj=attn_q self_attn.k_proj=attn_k self_attn.v_proj=attn_v self_attn.qkv_proj=attn_qkv self_attn.o_proj=attn_output
            self_attn.q_norm=attn_q_norm self_attn.k_norm=attn_k_norm
            mlp.gate_proj=ffn_gate mlp.up_proj=ffn_up mlp.gate_up_proj=ffn_up mlp.down_proj=ffn_down mlp.w1=ffn_gate mlp.w3=ffn_up mlp.w2=ffn_down
            mlp.gate=ffn_gate_inp mlp.router=ffn_gate_inp mlp.gate.e_score_correction_bias=exp_probs_b.bias
            mlp.experts.gate_proj=ffn_gate_exps mlp.experts.up_proj=ffn_up_exps mlp.experts.down_proj=ffn_down_exps
            mlp.experts.w1=ffn_gate_exps mlp.experts.w3=ffn_up_exps mlp.experts.w2=ffn_down_exps mlp.experts.gate_up_proj=ffn_gate_up_exps
            mlp.shared_expert.gate_proj=ffn_gate_shexp mlp.shared_expert.up_proj=ffn_up_shexp mlp.shared_expert.down_proj=ffn_down_shexp
            mlp.shared_expert_gate=ffn_gate_inp_shexp
            """;

    private static final Pattern PARTS =
            Pattern.compile("(?:(?:backbone|encoder|llm)\\.)?(?:layers\\.(\\d{1,6})\\.)?(.*?)(\\.weight|\\.bias)?");
    private static final Pattern EXPERT = Pattern.compile("(?<=\\.experts)\\.(\\d{1,6})(?=\\.)");

    private final Map<String, String> names = new HashMap<>();

    /** @param own as {@link RenamedFamily#names}. A name that begins with "blk." holds only within layers, and an empty one drops the tensor */
    TensorNames(String own) {
        for (String pair : (USUAL + own).strip().split("\\s+")) {
            names.put(pair.substring(0, pair.indexOf('=')), pair.substring(pair.indexOf('=') + 1));
        }
    }

    /** Stacks the experts on the way, and leaves out the layers that only draft. */
    void rename(HfTensorMapper tensors, IntPredicate isDraft) {
        var stacks = new TreeMap<String, TreeMap<Integer, TensorView>>();
        tensors.claimAll().forEach((stored, tensor) -> {
            Matcher expert = EXPERT.matcher(stored);
            String name = nameOf(expert.replaceFirst(""), isDraft);
            if (!name.isEmpty() && expert.find(0)) {
                stacks.computeIfAbsent(name, _ -> new TreeMap<>()).put(Integer.valueOf(expert.group(1)), tensor);
            } else if (!name.isEmpty()) {
                tensors.put(name, tensor);
            }
        });
        stacks.forEach((name, experts) -> tensors.put(name, TensorView.stack(List.copyOf(experts.values()))));
    }

    /** Empty for a tensor that is left out. */
    private String nameOf(String stored, IntPredicate isDraft) {
        Matcher parts = PARTS.matcher(stored);
        if (!parts.matches()
                || stored.startsWith("mtp")
                || parts.group(1) != null && isDraft.test(Integer.parseInt(parts.group(1)))) {
            return "";
        }
        String key = parts.group(2)
                .replaceFirst("^(block_sparse_moe|feed_forward)\\.", "mlp.")
                .replace("shared_experts", "shared_expert");
        String suffix = Objects.requireNonNullElse(parts.group(3), "");
        String layer = parts.group(1) == null ? "" : "blk." + parts.group(1) + ".";
        if (names.get(key + suffix) instanceof String whole && !suffix.isEmpty()) {
            return whole.isEmpty() ? "" : layer + whole;
        }
        String name = names.getOrDefault((layer.isEmpty() ? "" : "blk.") + key, names.getOrDefault(key, key));
        return name.isEmpty()
                ? ""
                : layer + name + (!suffix.isEmpty() ? suffix : name.matches(".*\\.bias|ssm_[ad]") ? "" : ".weight");
    }
}
