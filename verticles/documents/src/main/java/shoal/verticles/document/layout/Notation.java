package shoal.verticles.document.layout;

import java.util.List;
import java.util.stream.Collectors;

/** How plain text shows what a page shows by place or by strokes. Models know these forms from Markdown and TeX. */
public final class Notation {
    private static final String LEVEL = "0123456789+-−()";
    private static final String RAISED = "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻⁽⁾";
    private static final String LOWERED = "₀₁₂₃₄₅₆₇₈₉₊₋₋₍₎";

    private Notation() {}

    public static String raised(String text) {
        return text.matches("st|nd|rd|th|[*†‡®™©°′,\\s]*") ? text : shifted(text, RAISED, "^");
    }

    public static String lowered(String text) {
        return text.isBlank() ? text : shifted(text, LOWERED, "_");
    }

    private static String shifted(String text, String forms, String sign) {
        if (text.chars().allMatch(each -> LEVEL.indexOf(each) >= 0)) {
            return text.chars()
                    .mapToObj(each -> String.valueOf(forms.charAt(LEVEL.indexOf(each))))
                    .collect(Collectors.joining());
        }
        return sign + (text.length() == 1 ? text : "{" + text + "}");
    }

    public static String struck(String text) {
        return text.isBlank() ? text : "~~" + text + "~~";
    }

    public static String box(boolean ticked) {
        return ticked ? "[x]" : "[ ]";
    }

    public static String row(List<String> cells) {
        return cells.stream()
                .map(cell -> cell.isBlank()
                        ? " |"
                        : " " + cell.strip().replaceAll("\\s+", " ").replace("|", "\\|") + " |")
                .collect(Collectors.joining("", "|", ""));
    }
}
