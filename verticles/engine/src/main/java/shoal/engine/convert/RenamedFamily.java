package shoal.engine.convert;

import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A family whose checkpoints become GGUF by renaming, permuting and stacking tensors. Its row says only where it differs from Llama. The
 * shapes need no description, since the architecture checks them.
 *
 * @param classes a pattern for its classes in transformers
 * @param types a pattern for the values of {@code model_type}
 * @param names pairs "stored=gguf" for the tensors that {@link TensorNames} would call otherwise
 */
record RenamedFamily(
        String title,
        String architecture,
        String classes,
        String types,
        Predicate<JsonValue> applies,
        String names,
        Consumer<RenamedSettings> keys,
        BiConsumer<RenamedSettings, HfTensorMapper> tensors) {
    /** The first that matches wins. */
    static List<RenamedFamily> all() {
        return Stream.of(DenseFamilies.ALL, MixtureFamilies.ALL, HybridFamilies.ALL)
                .flatMap(List::stream)
                .toList();
    }

    static RenamedFamily of(String title, String architecture, String classes, String types) {
        return new RenamedFamily(title, architecture, classes, types, _ -> true, "", _ -> {}, (_, _) -> {});
    }

    /** @param condition gets the language model's part of config.json */
    RenamedFamily when(Predicate<JsonValue> condition) {
        return new RenamedFamily(title, architecture, classes, types, condition, names, keys, tensors);
    }

    RenamedFamily naming(String pairs) {
        return new RenamedFamily(title, architecture, classes, types, applies, names + " " + pairs, keys, tensors);
    }

    RenamedFamily with(Consumer<RenamedSettings> more) {
        return new RenamedFamily(title, architecture, classes, types, applies, names, keys.andThen(more), tensors);
    }

    RenamedFamily changing(BiConsumer<RenamedSettings, HfTensorMapper> more) {
        return new RenamedFamily(title, architecture, classes, types, applies, names, keys, tensors.andThen(more));
    }

    /** GGUF rotates neighbouring values of a head where the checkpoint rotates its halves. */
    RenamedFamily interleaved() {
        return changing(
                (model, all) -> all.change("attn_[qk]\\.(weight|bias)", rows -> rows.interleaved(model.headSize)));
    }

    /** The checkpoint stores the weights of these norms minus one. */
    RenamedFamily centred(String norms) {
        return changing((_, all) -> all.change("(" + norms + ")\\.weight", TensorView::plusOne));
    }

    boolean describes(JsonValue root, boolean pools) {
        // sentence-transformers saves a decoder without its head, under the name of the base class.
        return HfConfigConverter.isNamed(
                        root, pools ? classes.replace("ForCausalLM", "(ForCausalLM|Model)") : classes, types)
                && applies.test(root.get("text_config").or(root));
    }
}
