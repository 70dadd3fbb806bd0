package shoal.verticles.document;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.Charset;
import java.util.Locale;
import java.util.regex.Pattern;
import org.apache.pdfbox.pdmodel.font.PDFont;
import org.apache.pdfbox.pdmodel.font.PDSimpleFont;
import org.apache.pdfbox.pdmodel.font.encoding.GlyphList;
import org.apache.pdfbox.pdmodel.font.encoding.SymbolEncoding;
import org.apache.pdfbox.pdmodel.font.encoding.ZapfDingbatsEncoding;
import org.docx4j.convert.out.common.writer.SymbolMapper;

/** What a glyph means. Office programs give the signs of symbol fonts private codes, which mean nothing without the font. */
final class Symbols {
    static final String UNKNOWN = "\uFFFD";

    /** Of Wingdings, the signs that people use most, in forms that every model knows. */
    private static final String WINGDINGS = "lnopq\u009f\u00a7\u00a8\u00d8v\u00e0\u00e8x\u00fb\u00fc\u00fd\u00feJL";

    private static final String WINGDINGS_SHOWN = "●■☐☐☐•▪☐➢•→→☒✗✓☒☑☺☹";

    /** Fonts that show pictures for letters, by their names. Those that have signs at Unicode's places show letters as letters. */
    private static final Pattern SYMBOLIC = Pattern.compile("dings|dingbat|sorts|marlett|mtextra|symbol|barcode");

    private static final Pattern UNICODE = Pattern.compile("segoe|noto|opensymbol|starsymbol|apple|symbola|mathjax");
    private static final Pattern GREEK = Pattern.compile("(symbol(mt|ps|psmt)?|standardsymbols(ps|l)?)([,-].*)?");
    private static final Charset WINDOWS = Charset.forName("windows-1252");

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

    /**
     * What typed text shows in a font. In Symbol, the letter m is µ.
     *
     * @param isSymbolic whether the document calls it a symbol font
     */
    static String typed(String text, String font, boolean isSymbolic, Omissions omissions) {
        String family = family(font);
        boolean hasPictures = (isSymbolic || SYMBOLIC.matcher(family).find())
                && !UNICODE.matcher(family).find();
        var shown = new StringBuilder();
        text.codePoints().forEach(sign -> {
            String typed = Character.toString(sign);
            boolean isPrivate = Character.getType(sign) == Character.PRIVATE_USE;
            int code = sign < 0x100 || sign >> 8 == 0xF0
                    ? sign & 0xFF
                    : hasPictures && WINDOWS.newEncoder().canEncode(typed) ? typed.getBytes(WINDOWS)[0] & 0xFF : -1;
            String meant = !isPrivate && (!hasPictures || code <= ' ' || sign == 0xA0)
                    ? typed
                    : code < 0 ? UNKNOWN : inFont(family, code);
            shown.append(
                    meant.equals(UNKNOWN) && sign != 0xFFFD ? omissions.add(UnreadContent.CHARACTERS, font) : meant);
        });
        return shown.toString();
    }

    /** A PDF writes a font's name without spaces, and behind a tag if it holds only a part of it. */
    private static String family(String font) {
        return font.substring(font.indexOf('+') + 1).replace(" ", "").toLowerCase(Locale.ROOT);
    }

    private static String inFont(String family, int code) {
        String shown = null;
        if (code == ' ') {
            shown = " ";
        } else if (family.equals("opensymbol")) {
            // LibreOffice prints every symbol font with this one, so only the usual bullets can be told.
            shown = code == 0xB7 ? "•" : code == 0xA7 ? "▪" : null;
        } else if (GREEK.matcher(family).matches()) {
            shown = GlyphList.getAdobeGlyphList().toUnicode(SymbolEncoding.INSTANCE.getName(code));
        } else if (family.matches("(itc)?zapfdingbats.*|monotypesorts")) {
            shown = GlyphList.getZapfDingbats().toUnicode(ZapfDingbatsEncoding.INSTANCE.getName(code));
        } else if (family.startsWith("wingdings2")) {
            shown = code == 0xA3 ? "☐" : SymbolMapper.getUnicodeReplacementChar("Wingdings 2", (short) code);
        } else if (family.startsWith("wingdings3")) {
            shown = SymbolMapper.getUnicodeReplacementChar("Wingdings 3", (short) code);
        } else if (family.startsWith("wingdings")) {
            shown = WINGDINGS.indexOf(code) < 0
                    ? SymbolMapper.getUnicodeReplacementChar("Wingdings", (short) code)
                    : String.valueOf(WINGDINGS_SHOWN.charAt(WINGDINGS.indexOf(code)));
        } else if (family.startsWith("webdings")) {
            shown = SymbolMapper.getUnicodeReplacementChar("Webdings", (short) code);
        }
        return shown == null || Character.getType(shown.codePointAt(0)) == Character.PRIVATE_USE ? UNKNOWN : shown;
    }

    /** Also makes all spaces plain, and drops what has no width. */
    static String plain(String text, String font) {
        if (text.length() != 1) {
            return text;
        }
        char sign = text.charAt(0);
        boolean isPrivate = Character.getType(sign) == Character.PRIVATE_USE;
        // A PDF may name the key that was typed. No such font has Latin letters.
        if (isPrivate
                || sign > ' ' && sign < 0x100 && (font.contains("Wingdings") || font.contains("Webdings"))
                || sign < 0x80
                        && Character.isLetter(sign)
                        && font.contains("Symbol")
                        && GREEK.matcher(family(font).replace("open", "")).matches()) {
            return isPrivate && sign >> 8 != 0xF0 ? UNKNOWN : inFont(family(font), sign & 0xFF);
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
