package shoal.codec.expert;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;

class ExpertShareTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            0-3          | 0-3
            '4 – 7, 0'   | 0,4-7
            EVEN         | 0,2,4,6
            odd,0        | 0-1,3,5,7
            all          | 0-7
            none         | none
            6-65535      | 6-7
            """)
    void sharesAreReadAsPeopleWriteThem(String text, String amongEight) {
        ExpertShare share = ExpertShare.parse(text);
        assertEquals(amongEight, ExpertShare.of(share.among(8)).toString());
        assertEquals(share, ExpertShare.parse(share.toString()));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "3-0", "1 2", "1,", "-1", "65536", "half"})
    void otherTextsAreRefused(String text) {
        assertThrows(MalformedException.class, () -> ExpertShare.parse(text));
    }
}
