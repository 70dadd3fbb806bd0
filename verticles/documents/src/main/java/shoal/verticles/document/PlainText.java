package shoal.verticles.document;

import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.mozilla.universalchardet.UniversalDetector;
import shoal.verticles.config.TextFile;

/** Reads a text file. Spreadsheets and older programs save in their region's encoding, which can only be guessed, so a guess is told. */
final class PlainText {
    private static final int SAMPLE_BYTES = 1 << 16;

    /** Logs have escapes, bells and backspaces. */
    private static final Pattern BINARY = Pattern.compile("[\\x00-\\x06\\x10-\\x19]");

    /** Western and Central European, Turkish, and that of a Mac's Excel. The detector takes them all for the first. */
    private static final List<String> LATIN = List.of("windows-1252", "windows-1250", "windows-1254", "x-MacRoman");

    /** The letters beyond ASCII that one language uses. A wrong encoding mixes those of several. */
    private static final List<String> ALPHABETS = List.of(
            "äöüßé",
            "àâæçéèêëîïôœùûüÿ",
            "áéíñóúüºª",
            "áàâãçéêíóôõúºª",
            "àèéìíòóùúçï",
            "åäöæøé",
            "áðéíóúýþæö",
            "äöõüšž",
            "ąćęłńóśźż",
            "áčďéěíňóřšťúůýžäľĺôŕ",
            "áéíóöőúüű",
            "čćđšž",
            "ăâîşţ",
            "çğıöşüâ");

    /** A sign, or a capital, within a word. */
    private static final Pattern ODD = Pattern.compile(
            "(?<=\\p{L})[^\\p{L}\\p{ASCII}’´–—…·\\u00a0\\u00ad](?=\\p{L})|(?<=\\p{Ll})[\\p{Lu}&&\\P{ASCII}]");

    private static final Pattern OTHER_SCRIPT = Pattern.compile("[^\\p{ASCII}\\u00a0]{4,}");

    private PlainText() {}

    static Document of(byte[] file, Pages chosen) {
        try {
            String text = TextFile.decode(file);
            return text.indexOf(0) >= 0 ? Document.of(DocumentFault.BINARY) : document(text, chosen, List.of());
        } catch (CharacterCodingException notUnicode) {
            return guessed(file, chosen);
        }
    }

    private static Document document(String text, Pages chosen, List<String> guesses) {
        var omissions = new Omissions();
        List<String> pages = Document.pagesOf(EmbeddedFiles.removed(text, omissions));
        guesses.forEach(omissions::guess);
        return omissions.kinds().isEmpty()
                ? Document.of(pages, chosen, guesses)
                : omissions.document(pages, chosen, DocumentFault.BINARY);
    }

    /** @param label the encoding that a mail or a web page names, perhaps wrongly; empty if none */
    static String labelled(byte[] file, String label, Omissions omissions) {
        Charset named = Charset.forName(widened(label.toUpperCase(Locale.ROOT)), StandardCharsets.UTF_8);
        try {
            // The 7-bit encodings are valid UTF-8 too.
            return named.name().startsWith("ISO-2022") ? new String(file, named) : TextFile.decode(file);
        } catch (CharacterCodingException notUnicode) {
            if (!named.equals(StandardCharsets.UTF_8)
                    && new String(file, named) instanceof String text
                    && text.indexOf(0xFFFD) < 0) {
                return text;
            }
            Document guess = guessed(file, Pages.ALL);
            guess.warnings().forEach(omissions::guess);
            return guess.fault() == null ? guess.text() : omissions.add(UnreadContent.ELEMENT, "encoding " + label);
        }
    }

    /** Windows adds characters to these encodings. */
    private static String widened(String name) {
        return switch (name) {
            case "ISO-8859-1" -> "windows-1252";
            case "SHIFT_JIS" -> "windows-31j";
            case "EUC-KR", "KS_C_5601-1987" -> "x-windows-949";
            case "GB2312" -> "GBK";
            case "BIG5" -> "x-windows-950";
            case "MACCYRILLIC" -> "windows-1251";
            default -> name;
        };
    }

    private static Document guessed(byte[] file, Pages chosen) {
        String bytes = new String(file, StandardCharsets.ISO_8859_1);
        if (BINARY.matcher(bytes).find()) {
            return Document.of(DocumentFault.BINARY);
        }
        String utf8 = new String(file, StandardCharsets.UTF_8);
        long broken = utf8.chars().filter(each -> each == 0xFFFD).count();
        if (utf8.chars().filter(each -> each > 127).count() > 4 * broken) {
            return document(utf8, chosen, List.of("Some of its characters are damaged, and are shown as \uFFFD."));
        }
        int start = bytes.lastIndexOf(
                        '\n',
                        IntStream.range(0, file.length)
                                .filter(i -> file[i] < 0)
                                .findFirst()
                                .orElse(0))
                + 1;
        byte[] sample = Arrays.copyOfRange(file, start, Math.min(file.length, start + SAMPLE_BYTES));
        return encoding(sample)
                .map(charset -> Map.entry(charset, new String(file, charset)))
                .filter(read -> read.getValue().indexOf(0xFFFD) < 0)
                .map(read -> document(
                        read.getValue(),
                        chosen,
                        List.of("It is not in UTF-8, and was read as " + read.getKey()
                                + ". If letters look wrong, save it as UTF-8.")))
                .orElse(Document.of(DocumentFault.ENCODING));
    }

    private static Optional<Charset> encoding(byte[] sample) {
        String bytes = new String(sample, StandardCharsets.ISO_8859_1);
        long high = bytes.chars().filter(each -> each > 127).count();
        Optional<Charset> latin = LATIN.stream()
                .filter(Charset::isSupported)
                .map(Charset::forName)
                .min(Comparator.comparingDouble(charset -> oddities(new String(sample, charset))
                        + (charset.name().equals(LATIN.getFirst()) ? 0 : high / 40.0)))
                .filter(charset -> 2 * oddities(new String(sample, charset)) <= high
                        && 3
                                        * OTHER_SCRIPT
                                                .matcher(bytes)
                                                .results()
                                                .mapToInt(run -> run.group().length())
                                                .sum()
                                <= high);
        if (latin.isPresent()) {
            return latin;
        }
        var detector = new UniversalDetector();
        detector.handleData(sample);
        detector.dataEnd();
        return Optional.ofNullable(detector.getDetectedCharset())
                .filter(name -> !name.equalsIgnoreCase(LATIN.getFirst()))
                .map(PlainText::widened)
                .filter(Charset::isSupported)
                .map(Charset::forName);
    }

    /** Word by word too, since a list of names has many languages. */
    private static double oddities(String text) {
        long inWords = Stream.of(text.split("\\P{L}+"))
                .mapToLong(PlainText::foreignLetters)
                .sum();
        return ODD.matcher(text).results().count()
                + text.chars().filter(each -> each == 0xFFFD).count()
                + inWords
                + foreignLetters(text) / 4.0;
    }

    private static long foreignLetters(String text) {
        int[] letters = text.chars()
                .map(Character::toLowerCase)
                .filter(each -> each > 'µ' && Character.isLetter(each))
                .toArray();
        return ALPHABETS.stream()
                .mapToLong(alphabet -> IntStream.of(letters)
                        .filter(each -> alphabet.indexOf(each) < 0)
                        .count())
                .min()
                .orElseThrow();
    }
}
