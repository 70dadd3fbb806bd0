package shoal.verticles.document;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** The formatting that holds for a paragraph or a run: its own, then that of its styles, then the document's defaults. */
final class WordStyles {
    private static final int MAX_DEPTH = 16;

    private final Map<String, WordPart> styles;
    private final WordPart defaults;
    private final String plainStyle;

    /** Fonts whose letters are pictures, as the document itself declares. */
    private final Set<String> symbolFonts;

    private final Omissions omissions;

    WordStyles(WordPart styles, WordPart fonts, Omissions omissions) {
        this.styles = styles.index("style", "styleId");
        this.omissions = omissions;
        defaults = styles.at("docDefaults");
        plainStyle = styles.all("style")
                .filter(style -> style.get("type").equals("paragraph")
                        && style.get("default").matches("1|true|on"))
                .map(style -> style.get("styleId"))
                .findFirst()
                .orElse("");
        symbolFonts = fonts.all("font")
                .filter(font -> font.at("charset").value().matches("0?2"))
                .map(font -> font.get("name"))
                .collect(Collectors.toSet());
    }

    /** Elements that hold properties, of which the first that has one decides. */
    record Format(List<WordPart> layers) {
        WordPart at(String... path) {
            for (WordPart layer : layers) {
                if (layer.at(path) instanceof WordPart found && found.exists()) {
                    return found;
                }
            }
            return WordPart.NONE;
        }

        /** Each attribute is inherited by itself. A theme's font is one for text. */
        private String font(String attribute) {
            for (WordPart layer : layers) {
                WordPart fonts = layer.at("rPr", "rFonts");
                if (!fonts.get(attribute + "Theme").isEmpty()) {
                    return "theme";
                }
                if (!fonts.get(attribute).isEmpty()) {
                    return fonts.get(attribute);
                }
            }
            return "";
        }
    }

    WordPart style(String id) {
        return styles.getOrDefault(id, WordPart.NONE);
    }

    Format ofParagraph(WordPart paragraph) {
        var layers = new ArrayList<>(List.of(paragraph));
        String id = paragraph.at("pPr", "pStyle").value();
        addStyles(layers, styles.containsKey(id) ? id : plainStyle);
        layers.add(defaults.at("rPrDefault"));
        return new Format(layers);
    }

    /** @param run or another element with properties of a run, such as a list's level */
    Format ofRun(WordPart run, Format paragraph) {
        var layers = new ArrayList<>(List.of(run));
        addStyles(layers, run.at("rPr", "rStyle").value());
        layers.addAll(paragraph.layers());
        return new Format(layers);
    }

    private void addStyles(List<WordPart> layers, String id) {
        WordPart style = style(id);
        for (int depth = 0; style.exists() && depth < MAX_DEPTH; depth++) {
            layers.add(style);
            style = style(style.at("basedOn").value());
        }
    }

    /** The signs that these characters show in the run's fonts. */
    String shown(String text, Format run) {
        String ascii = run.font("ascii");
        String other = run.font("hAnsi").isEmpty() ? ascii : run.font("hAnsi");
        var signs = new StringBuilder();
        for (int start = 0, end = 0; start < text.length(); start = end) {
            boolean isAscii = text.charAt(start) < 0x80;
            while (end < text.length() && text.charAt(end) < 0x80 == isAscii) {
                end++;
            }
            signs.append(shown(text.substring(start, end), isAscii ? ascii : other));
        }
        return signs.toString();
    }

    String shown(String text, String font) {
        return Symbols.typed(text, font, symbolFonts.contains(font), omissions);
    }
}
