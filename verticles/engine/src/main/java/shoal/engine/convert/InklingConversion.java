package shoal.engine.convert;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.engine.model.ModelConfig;

/** The row of Inkling 2 among the {@link RenamedFamily renamed families}. */
final class InklingConversion {
    private static final String NAMES = """
            embed=token_embd embed_norm=token_embd_norm unembed=output attn_res.output_query=output_res_query mlp_norm=ffn_norm
            q_input_norm=attn_q_inp_norm k_input_norm=attn_k_inp_norm v_input_norm=attn_v_inp_norm
            attn.wq_du=attn_q attn.wk_dv=attn_k attn.wv_dv=attn_v attn.wo_ud=attn_output attn.wr_du=attn_rel attn.gate_attn=attn_gate
            attn.attn_sink_proj=attn_sink_proj attn.q_l2_clip.scale=attn_q_clip attn.rel_l2_clip.scale=attn_rel_clip
            attn.rel_logits_proj.proj=attn_rel_bias attn_sconv=attn_post_conv mlp_sconv=ffn_post_conv
            attn.k_sconv=attn_k_conv attn.k_sconv.static_w=static_k attn.k_sconv.weight_proj=attn_k_conv_proj
            attn.v_sconv=attn_v_conv attn.v_sconv.static_w=static_v attn.v_sconv.weight_proj=attn_v_conv_proj
            mlp.gate.bias=exp_probs_b.bias mlp.experts.w13_weight=ffn_gate_up_exps mlp.experts.w2_weight=ffn_down_exps
            """;

    private InklingConversion() {}

    static RenamedFamily family(String architecture, String classes, String types) {
        String gates = Stream.of("attn=q", "k=k", "v=v", "mlp=ffn")
                .flatMap(input -> Stream.of("down", "gain", "forget")
                        .map(matrix -> "controllers." + input.replace("=", "." + matrix + "_weight=loop_") + "_ctrl_"
                                + matrix))
                .collect(Collectors.joining(" "));
        return RenamedFamily.of("Inkling 2", architecture, classes, types)
                .naming(NAMES + gates)
                .with(InklingConversion::keys)
                .changing(InklingConversion::tensors);
    }

    private static void keys(RenamedSettings model) {
        List<Integer> listed = model.first("local_layer_ids").elements().stream()
                .map(each -> each.integer(0, model.layers))
                .toList();
        IntPredicate slides = listed.isEmpty() ? model.slides(6) : listed::contains;
        int nearHeads = model.first("swa_num_attention_heads").integer(1, ModelConfig.MAX_HEADS, model.heads);
        int nearKvHeads = model.first("swa_num_key_value_heads").integer(1, ModelConfig.MAX_HEADS, model.kvHeads);
        model.experts()
                .tokens("unpadded_vocab_size")
                .count("vocab_size_unpadded", "unpadded_vocab_size")
                .only("scoring_func", "sigmoid")
                .only("n_shared_experts", 0)
                .put("rope.dimension_count", 0)
                .ofLayers("attention.head_count", layer -> slides.test(layer) ? nearHeads : model.heads)
                .ofLayers("attention.head_count_kv", layer -> slides.test(layer) ? nearKvHeads : model.kvHeads)
                .ofLayers("attention.sliding_window_pattern", layer -> slides.test(layer) ? 1 : 0)
                .count("attention.key_length_swa", "swa_head_dim", "head_dim")
                .count("attention.value_length_swa", "swa_head_dim", "head_dim")
                .count("attention.sliding_window", "sliding_window_size")
                .count("attention.relative_length", "d_rel")
                .count("attention.relative_extent", "rel_extent")
                .factor("attention.qk_clip", "qk_l2_clip_threshold")
                .factor("attention.relative_clip", "rel_l2_clip_threshold")
                .count("attention.log_scale_floor", "log_scaling_n_floor")
                .count("shortconv.l_cache", "conv_kernel_size", "sconv_kernel_size")
                .count("attn_res.block_size", "n_layers_per_attn_res_block")
                .factor("activation.situ_beta", "mlp_gate_softcap")
                .factor("activation.situ_linear_beta", "mlp_up_softcap")
                .factor("expert_weights_scale", "route_scale")
                .factor("final_logit_softcapping", "final_logit_softcapping");
        model.keys.putFloat(
                "attention.log_scale_alpha", model.first("log_scaling_alpha").numberOrNaN());
    }

    static void loop(RenamedSettings model) {
        JsonValue loop = model.first("loop_config");
        model.put(
                        "loop.start",
                        loop.get("core_start")
                                .or(model.first("loop_layer_index_start"))
                                .integer(1, model.layers))
                .put(
                        "loop.end",
                        loop.get("core_end")
                                .or(model.first("loop_layer_index_end"))
                                .integer(1, model.layers))
                .put(
                        "loop.count",
                        loop.get("num_passes")
                                .or(model.first("loop_num_passes"))
                                .integer(1, Integer.MAX_VALUE))
                .put(
                        "loop.gate_rank",
                        loop.get("gate_rank").or(model.first("loop_gate_rank")).integer(1, ModelConfig.MAX_HIDDEN));
    }

    private static void tensors(RenamedSettings model, HfTensorMapper all) {
        all.change(".*_conv\\.weight", TensorView::squeezed);
        all.change("attn_rel_bias.weight", TensorView::transposed);
        // The checkpoint has the newest tap first, and the rows of gate and up in turns.
        all.replace(
                "static_..weight",
                (layer, name, taps) -> all.put(
                        layer + name.replaceFirst("static_(.)", "attn_$1_conv"),
                        taps.rows(tap -> taps.dimension(1) - 1 - tap).transposed()));
        all.change("ffn_gate_up_exps.weight", both -> {
            long rows = both.dimension(1);
            both.require(rows % 2 == 0);
            return both.rows(row -> row - row % rows + row % (rows / 2) * 2 + row % rows / (rows / 2));
        });
        // The queries of all layers are in lists, in which that of attention begins with layer 1.
        all.replace("attn_res\\.(attn|mlp)_queries\\.\\d{1,6}\\.weight", (_, name, query) -> {
            int index = Integer.parseInt(name.replaceAll("\\D", ""));
            all.put(
                    name.contains("mlp")
                            ? "blk." + index + ".ffn_res_query.weight"
                            : "blk." + (index + 1) + ".attn_res_query.weight",
                    query);
        });
        var lists = new ArrayList<TensorView>();
        all.replace("middle_cycle_cross_pass_(kv_)?queries\\.weight", (_, _, queries) -> lists.add(queries));
        if (lists.size() == 2) {
            putMessageQueries(model, all, lists.getLast(), lists.getFirst());
        }
    }

    /** Each list has two rows for a layer of the loop: for its queries and its experts, and for its keys and its values. */
    private static void putMessageQueries(
            RenamedSettings model, HfTensorMapper all, TensorView outer, TensorView inner) {
        TensorView both = TensorView.stack(List.of(outer, inner));
        long rows = outer.dimension(1);
        int start = model.first("loop_config")
                .get("core_start")
                .or(model.first("loop_layer_index_start"))
                .integer(1, model.layers);
        for (int layer = 0; layer < rows / 2; layer++) {
            long first = 2L * layer;
            List<Long> sources = List.of(first, rows + first, rows + first + 1, first + 1);
            all.put(
                    "blk." + (start + layer) + ".loop_msg_query.weight",
                    TensorView.stack(sources.stream()
                            .map(row -> both.rowsOfGroups(2 * rows, row, 1).squeezed())
                            .toList()));
        }
    }
}
