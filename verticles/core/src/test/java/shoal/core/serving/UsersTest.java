package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UsersTest {
    @ParameterizedTest
    @CsvSource({
        "person:1, person:1, true",
        "person:1, person:2, false",
        "person:1, person:guest/person:1, true",
        "person:guest/person:1, person:1, false",
        "10.0.0.1, 10.0.0.2, true",
        "10.0.0.1, person:1, false",
        "person:1, 10.0.0.1, false"
    })
    void aPersonsAnswersAreReadByThatPersonAlone(String reader, String owner, boolean may) {
        assertEquals(may, Users.mayRead(reader, owner));
    }
}
