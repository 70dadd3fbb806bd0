package shoal.verticles.document;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import org.apache.pdfbox.pdmodel.font.PDFont;
import org.apache.pdfbox.pdmodel.font.PDSimpleFont;
import org.apache.pdfbox.pdmodel.font.encoding.GlyphList;
import org.apache.pdfbox.pdmodel.font.encoding.SymbolEncoding;

/** What a glyph means. Office programs give the signs of symbol fonts private codes, which mean nothing without the font. */
final class Symbols {
    static final String UNKNOWN = "\uFFFD";

    private static final String WINGDINGS = "lnopq\u009f\u00a7\u00a8\u00d8v\u00e0\u00e8x\u00fb\u00fc\u00fd\u00feJL";
    private static final String WINGDINGS_SHOWN = "●■☐☐☐•▪☐➢•→→☒✗✓☒☑☺☹";

    /** With the names that TeX's fonts use. */
    private static final GlyphList NAMES = names();

    private Symbols() {}

    private static GlyphList names() {
        try (InputStream more =
                GlyphList.class.getResourceAsStream("/org/apache/pdfbox/resources/glyphlist/additional.txt")) {
            return new GlyphList(GlyphList.getAdobeGlyphList(), more);
        } catch (IOException missing) {
            throw new UncheckedIOException(missing);
        }
    }

    static String of(PDFont font, int code) {
        if (font.toUnicode(code, NAMES) instanceof String named) {
            return plain(named, String.valueOf(font.getName()));
        }
        // Bitmap fonts only number their glyphs, mostly as ASCII does.
        boolean isNumbered = font instanceof PDSimpleFont simple
                && (simple.getEncoding() == null
                        || !simple.getEncoding().getName(code).matches("[a-zA-Z]{3,}"));
        return isNumbered && code >= ' ' && code <= '~'
                ? plain(Character.toString(code), String.valueOf(font.getName()))
                : UNKNOWN;
    }

    /** Also makes all spaces plain, and drops what has no width. */
    static String plain(String text, String font) {
        if (text.length() != 1) {
            return text;
        }
        char sign = text.charAt(0);
        boolean isPrivate = Character.getType(sign) == Character.PRIVATE_USE;
        if (font.contains("Wingdings") && (isPrivate || sign < 0x100) && WINGDINGS.indexOf(sign & 0xFF) >= 0) {
            return String.valueOf(WINGDINGS_SHOWN.charAt(WINGDINGS.indexOf(sign & 0xFF)));
        }
        if (isPrivate) {
            return font.contains("Symbol")
                            && sign >> 8 == 0xF0
                            && GlyphList.getAdobeGlyphList().toUnicode(SymbolEncoding.INSTANCE.getName(sign & 0xFF))
                                    instanceof String shown
                    ? shown
                    : UNKNOWN;
        }
        return switch (sign) {
            case '\u00ad' -> "-";
            case '\u200b', '\ufeff' -> "";
            default ->
                Character.isSpaceChar(sign) || Character.isWhitespace(sign)
                        ? " "
                        : Character.isISOControl(sign) ? UNKNOWN : text;
        };
    }
}
