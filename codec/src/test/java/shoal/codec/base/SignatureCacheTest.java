package shoal.codec.base;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class SignatureCacheTest {
    private final SignatureCache checked = new SignatureCache(2);
    private final List<String> checks = new ArrayList<>();

    private boolean verifies(String key, String message, String signature, boolean isRight) {
        return checked.verifies(key.getBytes(UTF_8), message.getBytes(UTF_8), signature.getBytes(UTF_8), () -> {
            checks.add(message);
            return isRight;
        });
    }

    @Test
    void aRightSignatureIsCheckedOnceWhileItIsInUse() {
        for (String message : List.of("a", "b", "a", "c", "a", "b")) {
            assertTrue(verifies("key", message, "signature", true));
        }
        assertEquals(List.of("a", "b", "c", "b"), checks);
    }

    @Test
    void itVouchesForNoOtherBytes() {
        assertTrue(verifies("key", "text", "signature", true));
        for (int again = 0; again < 2; again++) {
            assertFalse(verifies("other", "text", "signature", false));
            assertFalse(verifies("key", "other", "signature", false));
            assertFalse(verifies("key", "text", "other", false));
            assertFalse(verifies("key", "tex", "tsignature", false));
        }
        assertTrue(verifies("key", "text", "signature", false), "wrong ones have displaced it");
    }
}
