package shoal.verticles.api.openai;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;

final class ResponseStoreTest {
    @Test
    void theLeastRecentlyUsedEntryMakesRoom() {
        var store = new ResponseStore(4).of("");
        store.put("a", "[]");
        store.put("b", "{}");
        store.get("a", "gone");
        store.put("c", "1");
        assertEquals("[]", store.get("a", "gone"));
        assertEquals(
                "gone",
                assertThrows(ApiException.class, () -> store.get("b", "gone")).code());
    }

    @Test
    void oneWhoFillsItLosesItsOwnEntries() {
        var store = new ResponseStore(10);
        var ann = store.of(new Person(1, "Ann", false, 0, 0).user());
        ann.put("a", "[]");
        IntStream.range(0, 9).forEach(id -> store.of("").put("b" + id, "[12]"));
        assertEquals("[]", ann.find("a"));
    }
}
