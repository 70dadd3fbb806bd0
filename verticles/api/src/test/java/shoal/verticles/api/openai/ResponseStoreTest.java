package shoal.verticles.api.openai;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;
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
}
