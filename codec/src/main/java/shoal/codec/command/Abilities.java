package shoal.codec.command;

import java.util.List;
import shoal.codec.base.Hash256;

/** What a node lists beside its model families, since older nodes of those families lack it. Tensor types go by their names. */
public final class Abilities {
    public static final String OVERLAYS = "overlays";

    /** Adapters that change embeddings, biases or norms. */
    public static final String WIDE_ADAPTERS = "wide-adapters";

    /** Llama models that take pictures. */
    public static final String IDEFICS = "idefics3";

    /** It runs some of its loaded layers as a stage, and copies KV pages between stages. */
    public static final String SECTIONS = "sections";

    /** Its sections compute within the KV pages of its answering stage. That depends on its kernels. */
    public static final String SHARED_PAGES = "shared-pages";

    /** It keeps an int8 KV cache where a command asks for that. That depends on its kernels and settings. */
    public static final String INT8_CACHE = "int8-cache";

    /** Is followed by its {@code compute.cache}. A node that lists this names all of its arithmetic when it takes a task. */
    public static final String CACHE_SETTING = "cache:";

    /** Is followed by its {@code compute.contextLength}. */
    public static final String CONTEXT_SETTING = "context:";

    /** Its sampler closes a thought when the request's budget is spent. */
    public static final String THINKING_BUDGET = "thinking-budget";

    /** It counts large embedding tables as lying on its disk. */
    public static final String TABLES = "tables";

    /** Those of this version. */
    public static final List<String> LISTED = List.of(
            OVERLAYS, IDEFICS, SECTIONS, TABLES, WIDE_ADAPTERS, "Q1_0", "Q2_0", "NVFP4", "F8_E4M3", THINKING_BUDGET);

    private Abilities() {}

    /** It has saved prefixes of this model that only an F16 cache can use. */
    public static String f16Prefixes(Hash256 model) {
        return "f16-prefixes:" + model.toHex();
    }
}
