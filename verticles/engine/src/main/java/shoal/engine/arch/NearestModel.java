package shoal.engine.arch;

import java.util.List;
import java.util.regex.Pattern;

/** Suggests a file that runs to someone whose model does not: one of the same maker or design, or else a general one. */
final class NearestModel {
    private record Relative(String architectures, String repository) {}

    /** The first whose pattern matches the beginning of the architecture wins. */
    private static final List<Relative> RELATIVES = List.of(
            new Relative(".*(bert|embed)", "nomic-ai/nomic-embed-text-v1.5-GGUF"),
            new Relative("gemma", "ggml-org/gemma-4-E2B-it-GGUF"),
            new Relative("glm5", "ggml-org/GLM-5.3-Flash-GGUF"),
            new Relative("muse", "unsloth/Muse-Glimmer-30B-GGUF"),
            new Relative("(chat)?glm", "unsloth/GLM-4.7-Flash-GGUF"),
            new Relative("deepseek", "unsloth/DeepSeek-V3.1-GGUF"),
            new Relative("kimi", "unsloth/Kimi-K2-Instruct-GGUF"),
            new Relative("minimax", "unsloth/MiniMax-M2-GGUF"),
            new Relative("mistral", "mistralai/Ministral-3-8B-Instruct-2512-GGUF"),
            new Relative("lfm", "LiquidAI/LFM2-1.2B-GGUF"),
            new Relative("nemotron|[mj]amba|falcon.h|a?rwkv", "unsloth/Nemotron-3-Nano-30B-A3B-GGUF"),
            new Relative("granite", "ibm-granite/granite-3.3-8b-instruct-GGUF"),
            new Relative("phi", "microsoft/phi-4-gguf"),
            new Relative("olmo", "allenai/OLMo-2-1124-7B-Instruct-GGUF"),
            new Relative(".*moe", "unsloth/Qwen3.5-35B-A3B-GGUF"),
            new Relative("", "unsloth/Qwen3.5-4B-GGUF"));

    private NearestModel() {}

    static String advice(String architecture) {
        Relative nearest = RELATIVES.stream()
                .filter(each -> Pattern.compile(each.architectures())
                        .matcher(architecture)
                        .lookingAt())
                .findFirst()
                .orElseThrow();
        return "The nearest model of these families is hf.co/" + nearest.repository();
    }
}
