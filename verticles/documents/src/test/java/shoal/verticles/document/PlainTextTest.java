package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PlainTextTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        UTF-16LE     | Größe;Preis
        windows-1252 | Größe;Preis Käse;4 €
        windows-1252 | It’s “fine” – 5 °C, 3 m², £4
        windows-1252 | José Müller;Søren Åberg;François Núñez;João;Hélène
        windows-1252 | Il a été très déçu, où est-il à Noël
        x-MacRoman   | Größe;Preis Käse;Äpfel für Müller
        windows-1250 | Nazwa;Ilość Jabłka;5 Żółty ser;2 Mąka;1
        windows-1250 | Název;Počet Příliš žluťoučký kůň;3 Děkuji řidiči
        windows-1254 | Ürün;Fiyat Yoğurt;5 Şeker;3 Kaşık;2
        windows-1251 | Название;Цена Яблоки;120 Молоко;80 Хлеб;45
        Shift_JIS    | 品名,価格 りんご,120 みかん,80 ぶどう,450
        GBK          | 名称,价格 苹果,120 我们今天买了很多东西,80 这个月的工资,450
        EUC-KR       | 이름,가격 사과,120 우리는 오늘 시장에 갔습니다,80
        """)
    void aRegionsEncodingIsFound(String encoding, String text) {
        Document read = PlainText.of(text.getBytes(Charset.forName(encoding)), Pages.ALL);
        assertEquals(text, read.text(), read::toString);
        assertEquals(encoding.startsWith("UTF"), read.warnings().isEmpty());
    }

    @Test
    void itsPagesMakeTheWholeText() {
        for (String text : List.of("", "a line\n".repeat(2000), "a" + "🐟".repeat(4000))) {
            assertEquals(text, String.join("", Document.pagesOf(text)));
            assertTrue(Document.pagesOf(text).stream().allMatch(StandardCharsets.UTF_8.newEncoder()::canEncode));
        }
    }

    @Test
    void longRunsOfLettersThatAreNoFileStay() {
        String gene = ">gene\n" + ("ACGT".repeat(20) + "\n").repeat(50) + "src=\"data:image/gif;base64,R0lGODlh\"";
        assertEquals(
                gene,
                PlainText.of(gene.getBytes(StandardCharsets.UTF_8), Pages.ALL).text());
    }
}
