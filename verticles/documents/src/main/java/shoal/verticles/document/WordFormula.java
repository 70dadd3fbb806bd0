package shoal.verticles.document;

import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Writes a formula of Word's equation editor (ECMA-376, part 1, 22.1) in TeX, which models read well. */
final class WordFormula {
    private static final Map<String, String> ACCENTS = Map.of(
            "\u0300", "grave", "\u0301", "acute", "\u0302", "hat", "\u0303", "tilde", "\u0304", "bar", "\u0305", "bar",
            "\u0307", "dot", "\u0308", "ddot", "\u030c", "check", "\u20d7", "vec");

    /** Reads runs, and warns of what is unknown. */
    private final Function<WordPart, String> other;

    WordFormula(Function<WordPart, String> other) {
        this.other = other;
    }

    String of(WordPart formula) {
        String tex = inside(formula).strip();
        return tex.isEmpty() ? "" : "$" + tex + "$";
    }

    private String inside(WordPart part) {
        return part.children().stream().map(this::tex).collect(Collectors.joining());
    }

    private String group(WordPart part, String child) {
        return "{" + inside(part.at(child)) + "}";
    }

    private String script(String sign, WordPart part, String child) {
        return inside(part.at(child)) instanceof String text && !text.isEmpty() ? sign + "{" + text + "}" : "";
    }

    private String tex(WordPart part) {
        WordPart settings = part.at(part.name() + "Pr");
        return switch (part.name()) {
            case "r" -> styled(other.apply(part).replaceAll("[{}%#$]", "\\\\$0"), part.at("rPr", "scr"));
            case "f" ->
                settings.at("type").value().equals("noBar")
                        ? "{" + inside(part.at("num")) + " \\atop " + inside(part.at("den")) + "}"
                        : "\\frac" + group(part, "num") + group(part, "den");
            case "sSub", "sSup", "sSubSup" -> base(part) + script("_", part, "sub") + script("^", part, "sup");
            case "sPre" -> "{}" + script("_", part, "sub") + script("^", part, "sup") + base(part);
            case "rad" ->
                "\\sqrt" + (inside(part.at("deg")) instanceof String root && !root.isEmpty() ? "[" + root + "]" : "")
                        + group(part, "e");
            case "nary" ->
                sign(settings, "chr", "∫") + script("_", part, "sub") + script("^", part, "sup") + group(part, "e");
            case "d" -> delimited(part, settings);
            case "m" ->
                part.all("mr")
                        .map(row -> joined(row, " & "))
                        .collect(Collectors.joining(" \\\\ ", "\\begin{matrix}", "\\end{matrix}"));
            case "eqArr" -> "\\begin{aligned}" + joined(part, " \\\\ ") + "\\end{aligned}";
            case "acc" ->
                (ACCENTS.get(sign(settings, "chr", "\u0302")) instanceof String name
                                ? "\\" + name
                                : "\\overset{" + sign(settings, "chr", "") + "}")
                        + group(part, "e");
            case "bar" -> (isAbove(settings) ? "\\overline" : "\\underline") + group(part, "e");
            case "groupChr" ->
                (isAbove(settings) ? "\\overset{" : "\\underset{") + sign(settings, "chr", "⏟") + "}"
                        + group(part, "e");
            case "limLow" -> "\\underset" + group(part, "lim") + group(part, "e");
            case "limUpp" -> "\\overset" + group(part, "lim") + group(part, "e");
            case "func" -> inside(part.at("fName")) + " " + base(part);
            case "borderBox" ->
                (settings.children().stream().anyMatch(each -> each.name().startsWith("strike") && each.isOn())
                                ? "\\cancel"
                                : "\\boxed")
                        + group(part, "e");
            case "phant" -> settings.at("show").exists() && !settings.at("show").isOn() ? "" : inside(part.at("e"));
            case "box" -> inside(part.at("e"));
            case "ins", "moveTo" -> inside(part);
            case "argPr", "ctrlPr" -> "";
            default -> other.apply(part);
        };
    }

    /** The R of the real numbers is a plain R in the file. */
    private static String styled(String text, WordPart script) {
        return switch (script.value()) {
            case "double-struck" -> "\\mathbb{" + text + "}";
            case "script" -> "\\mathcal{" + text + "}";
            case "fraktur" -> "\\mathfrak{" + text + "}";
            default -> text;
        };
    }

    private String base(WordPart part) {
        String base = inside(part.at("e"));
        return base.codePointCount(0, base.length()) == 1 ? base : "{" + base + "}";
    }

    private String delimited(WordPart part, WordPart settings) {
        String open = sign(settings, "begChr", "(");
        WordPart fraction = part.at("e", "f");
        return open.equals("(")
                        && fraction.at("fPr", "type").value().equals("noBar")
                        && part.all("r").count() == fraction.all("r").count()
                ? "\\binom" + group(fraction, "num") + group(fraction, "den")
                : open + joined(part, sign(settings, "sepChr", "|")) + sign(settings, "endChr", ")");
    }

    private String joined(WordPart part, String between) {
        return part.all("e").map(this::inside).collect(Collectors.joining(between));
    }

    private static boolean isAbove(WordPart settings) {
        return settings.at("pos").value().equals("top");
    }

    private static String sign(WordPart settings, String name, String otherwise) {
        return settings.at(name).exists() ? settings.at(name).value().replaceAll("[{}]", "\\\\$0") : otherwise;
    }
}
