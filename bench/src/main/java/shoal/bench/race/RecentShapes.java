package shoal.bench.race;

import java.util.List;
import java.util.stream.Stream;
import shoal.engine.make.Recipe;

/** What {@code --like recent} stands for: a shape near 1 B parameters of each family that came with Qwen 3.5 and Gemma 4. */
final class RecentShapes {
    static final String NAME = "recent";

    private static final List<String> ALL = List.of(
            "qwen35-0.8b",
            "qwen35moe-1b",
            "qwen3next-1b",
            "qwen4exp-1b",
            "gemma4-1b",
            "gemma4-moe-1b",
            "gemma3n-1b",
            "gemma-1b",
            "qwen3vl-1b",
            "qwen3vlmoe-1b",
            "qwen2vl-1b",
            "deepseek2-1b",
            "deepseek4-1b",
            "glm4moe-1b",
            "minimax-m2-1b",
            "mistral3-1b",
            "lfm2-1.2b",
            "lfm2moe-1b",
            "nemotron_h-1b",
            "nemotron_h_moe-1b",
            "olmo2-1b",
            "granitemoe-1b",
            "llama4-1b");

    private RecentShapes() {}

    static List<String> expand(List<String> shapes) {
        return shapes.stream()
                .flatMap(shape -> shape.equals(NAME) ? ALL.stream() : Stream.of(shape))
                .toList();
    }

    static boolean haveFamily(String architecture) {
        return ALL.stream()
                .anyMatch(shape -> Recipe.of(shape).family().architecture().equals(architecture));
    }
}
