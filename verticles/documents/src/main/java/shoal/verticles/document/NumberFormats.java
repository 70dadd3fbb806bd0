package shoal.verticles.document;

import java.util.List;
import java.util.Locale;
import org.docx4j.model.listnumbering.NumberFormatCardinalText;
import org.docx4j.model.listnumbering.NumberFormatHebrew1;
import org.docx4j.model.listnumbering.NumberFormatOrdinal;
import org.docx4j.model.listnumbering.NumberFormatOrdinalText;

/** The ways in which lists count (ECMA-376, part 1, 17.18.59). Each goes only as far as word processors agree on it. */
final class NumberFormats {
    private static final String HAN = "〇一二三四五六七八九";
    private static final String ROMAN = "ivxlcdm";
    private static final List<String> ROMAN_DIGITS =
            List.of("", "i", "ii", "iii", "iv", "v", "vi", "vii", "viii", "ix");
    private static final int MAX_ROMAN = 3999;
    private static final int MAX_ROUNDS = 30;

    private NumberFormats() {}

    /** Writes it in digits, with a warning, if the format or the language is unknown. @param language such as en-US, or empty */
    static String written(int number, String format, String language, Omissions omissions) {
        String known = known(number, format, language);
        if (!known.isEmpty() || format.equals("none")) {
            return known;
        }
        omissions.add(UnreadContent.NUMBERING, format);
        return String.valueOf(number);
    }

    /** Returns the empty text for what is not known. */
    private static String known(int number, String format, String language) {
        boolean isEnglish = language.isEmpty() || language.startsWith("en");
        return switch (format) {
            case "", "decimal", "decimalHalfWidth" -> String.valueOf(number);
            case "decimalZero" -> padded(number, 2);
            case "001, 002, 003, ..." -> padded(number, 3);
            case "0001, 0002, 0003, ..." -> padded(number, 4);
            case "00001, 00002, 00003, ..." -> padded(number, 5);
            case "numberInDash" -> "- " + number + " -";
            case "decimalFullWidth", "decimalFullWidth2" -> digits(number, "０１２３４５６７８９");
            case "hindiNumbers" -> digits(number, "०१२३४५६७८९");
            case "thaiNumbers" -> digits(number, "๐๑๒๓๔๕๖๗๘๙");
            case "ideographDigital" -> once(number, HAN.substring(1));
            case "upperLetter", "upperRoman" ->
                known(number, format.replace("upper", "lower"), language).toUpperCase(Locale.ROOT);
            case "lowerLetter" -> repeated(number, "abcdefghijklmnopqrstuvwxyz");
            case "lowerRoman" -> number < 1 || number > MAX_ROMAN ? "" : roman(number);
            case "russianUpper" -> known(number, "russianLower", language).toUpperCase(Locale.ROOT);
            case "russianLower" -> once(number, "абвгдежзиклмнопрстуфхцчшщыэюя");
            case "chicago" -> repeated(number, "*†‡§");
            case "hebrew1" -> number < 1 || number > 99 ? "" : new NumberFormatHebrew1().format(number);
            case "hebrew2" -> once(number, "אבגדהוזחטיכלמנסעפצקרשת");
            case "arabicAlpha" -> once(number, "أبتثجحخدذرزسشصضطظعغفقكلمنهو");
            case "arabicAbjad" -> once(number, "أبجدهوزحطيكلمنسعفصقرشتثخذضظغ");
            case "thaiLetters" -> once(number, "กขคงจฉชซฌญฎฏฐฑฒณดตถทธนบปผฝพฟภมยรลวศษสหฬอฮ");
            case "ordinal" ->
                isEnglish
                        ? new NumberFormatOrdinal().format(number)
                        : language.matches("(de|da|nb|fi|cs|pl|hu|tr)\\b.*") ? number + "." : "";
            case "cardinalText" -> isEnglish && number > 0 ? new NumberFormatCardinalText().format(number) : "";
            case "ordinalText" -> isEnglish && number > 0 ? new NumberFormatOrdinalText().format(number) : "";
            case "decimalEnclosedCircle", "decimalEnclosedCircleChinese" -> once(number, "①②③④⑤⑥⑦⑧⑨⑩⑪⑫⑬⑭⑮⑯⑰⑱⑲⑳");
            case "ideographTraditional" -> once(number, "甲乙丙丁戊己庚辛壬癸");
            case "ideographZodiac" -> once(number, "子丑寅卯辰巳午未申酉戌亥");
            case "chineseCounting",
                    "chineseCountingThousand",
                    "japaneseCounting",
                    "taiwaneseCounting",
                    "taiwaneseCountingThousand" -> tens(number, HAN, "十");
            case "koreanCounting" -> tens(number, "영일이삼사오육칠팔구", "십");
            case "chineseLegalSimplified" -> once(number, "壹贰叁肆伍陆柒捌玖");
            case "ideographLegalTraditional" -> once(number, "壹貳參肆伍陸柒捌玖");
            case "aiueoFullWidth" -> once(number, "アイウエオカキクケコサシスセソタチツテトナニヌネノハヒフヘホマミムメモヤユヨラリルレロワヲン");
            case "aiueo" -> once(number, "ｱｲｳｴｵｶｷｸｹｺｻｼｽｾｿﾀﾁﾂﾃﾄﾅﾆﾇﾈﾉﾊﾋﾌﾍﾎﾏﾐﾑﾒﾓﾔﾕﾖﾗﾘﾙﾚﾛﾜｦﾝ");
            case "irohaFullWidth" -> once(number, "イロハニホヘトチリヌルヲワカヨタレソツネナラムウ");
            case "iroha" -> once(number, "ｲﾛﾊﾆﾎﾍﾄﾁﾘﾇﾙｦﾜｶﾖﾀﾚｿﾂﾈﾅﾗﾑｳ");
            case "ganada" -> once(number, "가나다라마바사아자차카타파하");
            case "chosung" -> once(number, "ㄱㄴㄷㄹㅁㅂㅅㅇㅈㅊㅋㅌㅍㅎ");
            default -> "";
        };
    }

    private static String roman(int number) {
        var text = new StringBuilder("m".repeat(number / 1000));
        for (int place = 100, at = 4; place > 0; place /= 10, at -= 2) {
            for (char sign : ROMAN_DIGITS.get(number / place % 10).toCharArray()) {
                text.append(ROMAN.charAt(at + ROMAN.indexOf(sign)));
            }
        }
        return text.toString();
    }

    private static String padded(int number, int width) {
        return String.format(Locale.ROOT, "%0" + width + "d", number);
    }

    private static String digits(int number, String forms) {
        var text = new StringBuilder();
        String.valueOf(number).chars().forEach(digit -> text.append(forms.charAt(digit - '0')));
        return text.toString();
    }

    private static String once(int number, String signs) {
        return number > signs.length() ? "" : repeated(number, signs);
    }

    /** Behind z come aa and bb. */
    private static String repeated(int number, String signs) {
        int round = Math.ceilDiv(number, signs.length());
        return number < 1 || round > MAX_ROUNDS
                ? ""
                : String.valueOf(signs.charAt((number - 1) % signs.length())).repeat(round);
    }

    private static String tens(int number, String forms, String ten) {
        return number < 1 || number > 99
                ? ""
                : (number < 20 ? "" : digits(number / 10, forms))
                        + (number < 10 ? "" : ten)
                        + (number % 10 == 0 ? "" : digits(number % 10, forms));
    }
}
