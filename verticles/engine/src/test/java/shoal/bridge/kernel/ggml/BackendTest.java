package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class BackendTest {
    @Test
    void theDesktopGetsItsReserveOnce() {
        long gib = 1L << 30;
        assertEquals(21 * gib, Backend.capacity(21 * gib, 21 * gib, true, false));
        assertEquals(19 * gib, Backend.capacity(30 * gib, 21 * gib, false, false));
        assertEquals(20 * gib, Backend.capacity(21 * gib, 21 * gib, false, true));
        assertEquals(0, Backend.capacity(gib, 21 * gib, false, false));
    }
}
