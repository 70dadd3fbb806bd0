package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;

/** The sources of retrieval-augmented generation, which transformers and vLLM give to a template. Few templates read them. */
public final class Documents {
    public static final String VARIABLE = "documents";

    private Documents() {}

    /** Whether the template prints each document's longest value, which is taken for its text. */
    static boolean areShown(
            ChatTemplate template,
            List<?> documents,
            @Nullable List<?> tools,
            Map<String, ? extends @Nullable Object> variables) {
        List<Object> marked = new ArrayList<>();
        for (Object document : documents) {
            String mark = mark(marked.size());
            if (document instanceof Map<?, ?> fields) {
                Map<Object, @Nullable Object> copy = new LinkedHashMap<>(fields);
                copy.entrySet().stream()
                        .max(Comparator.comparingInt(
                                field -> String.valueOf(field.getValue()).length()))
                        .ifPresent(field -> field.setValue(mark));
                marked.add(copy);
            } else {
                marked.add(mark);
            }
        }
        Map<String, @Nullable Object> probe = new HashMap<>(variables);
        probe.put(VARIABLE, marked);
        try {
            String prompt = template.prompt(List.of(Map.of("role", "user", "content", "question")), tools, probe);
            int[] from = {0};
            return IntStream.range(0, marked.size()).allMatch(i -> (from[0] = prompt.indexOf(mark(i), from[0])) >= 0);
        } catch (TemplateException refused) {
            return false;
        }
    }

    private static String mark(int index) {
        return "probeDocument" + index + "x";
    }

    /** For the system message of a template that does not show them. */
    static String text(List<?> documents) {
        return documents.stream()
                .map(document -> "<document>\n"
                        + (document instanceof Map<?, ?> fields
                                ? fields.entrySet().stream()
                                        .map(field -> field.getKey() + ": " + field.getValue())
                                        .collect(Collectors.joining("\n"))
                                : document)
                        + "\n</document>")
                .collect(Collectors.joining("\n", "Use these documents for your answer:\n", ""));
    }
}
