package shoal.verticles.document;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.verticles.document.WordStyles.Format;
import shoal.verticles.document.layout.Notation;

/** A field is an instruction, mostly followed by its last result as ordinary text. This class speaks for the fields without one. */
final class WordFields {
    /** They show nothing, or a page's number, which has no one value. */
    private static final Pattern SILENT =
            Pattern.compile("|XE|TC|TA|RD|SET|ASK|ADDIN|PRIVATE|ADVANCE|FORMTEXT|PAGE|NUMPAGES|SECTIONPAGES");

    private static final Pattern SYMBOL =
            Pattern.compile("(?i)SYMBOL\\s+(\\d{1,4}|0x\\p{XDigit}{1,4})\\b(?:.*?\\\\f\\s*(?:\"([^\"]*)\"|(\\S+)))?.*");

    private static final class Field {
        final StringBuilder instruction = new StringBuilder();
        final WordPart form;
        boolean hasResult;

        Field(WordPart form) {
            this.form = form;
        }
    }

    private final Deque<Field> open = new ArrayDeque<>();
    private final WordStyles styles;
    private final Omissions omissions;

    WordFields(WordStyles styles, Omissions omissions) {
        this.styles = styles;
        this.omissions = omissions;
    }

    /** @param part a {@code fldChar} or an {@code instrText} */
    String next(WordPart part, Format run) {
        if (part.get("fldCharType").equals("begin")) {
            open.push(new Field(part.at("ffData")));
            return answer(part.at("ffData"));
        }
        if (open.peek() instanceof Field field) {
            field.instruction.append(part.text());
            field.hasResult |= part.get("fldCharType").equals("separate");
            if (part.get("fldCharType").equals("end")) {
                open.pop();
                return field.hasResult || field.form.exists() ? "" : withoutResult(field.instruction.toString(), run);
            }
        }
        return "";
    }

    private static String answer(WordPart form) {
        WordPart box = form.at("checkBox");
        WordPart list = form.at("ddList");
        return box.exists()
                ? Notation.box(box.at(box.at("checked").exists() ? "checked" : "default")
                        .isOn())
                : list.all("listEntry")
                        .skip(list.at("result").number(list.at("default").number(0)))
                        .findFirst()
                        .orElse(WordPart.NONE)
                        .value();
    }

    String withoutResult(String instruction, Format run) {
        String[] words = instruction.strip().split("\\s+", 3);
        String name = words[0].toUpperCase(Locale.ROOT);
        if (SYMBOL.matcher(instruction.strip()) instanceof Matcher symbol && symbol.matches()) {
            String code = symbol.group(1).toLowerCase(Locale.ROOT);
            String sign = Character.toString(code.startsWith("0x") ? Integer.decode(code) : Integer.valueOf(code));
            String font = symbol.group(2) == null ? symbol.group(3) : symbol.group(2);
            return font == null ? styles.shown(sign, run) : styles.shown(sign, font);
        }
        if (name.equals("MACROBUTTON")) {
            return words.length > 2 ? styles.shown(words[2], run) : "";
        }
        return SILENT.matcher(name).matches() ? "" : omissions.add(UnreadContent.FIELD, name);
    }
}
