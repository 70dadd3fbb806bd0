package shoal.verticles.peer;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.lang.foreign.MemorySegment;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PooledBufferTest {
    private static long address(PooledBuffer lease) {
        return MemorySegment.ofBuffer(lease.bytes()).address();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 32_767, 32_768, 32_769, 65_536, 262_144, 262_145, 4 << 20})
    void hasAsManyBytesAsWereAskedFor(int size) {
        PooledBuffer lease = PooledBuffer.of(size);
        assertEquals(size, lease.bytes().remaining());
        for (int i = 0; i < size; i += 4096) {
            lease.bytes().put(i, (byte) 1);
        }
        lease.release();
    }

    @Test
    void aHeadBesideTheBlocksDoesNotDoubleTheMemory() {
        PooledBuffer blocks = PooledBuffer.of(1 << 20);
        long place = address(blocks);
        blocks.release();
        PooledBuffer frame = PooledBuffer.of((1 << 20) + 50);
        assertEquals(place, address(frame));
        frame.release();
    }

    @Test
    void isNotLentAgainBeforeAllHaveReleasedIt() {
        PooledBuffer first = PooledBuffer.of(200_000);
        long place = address(first);
        first.retain();
        first.release();
        PooledBuffer second = PooledBuffer.of(200_000);
        assertNotEquals(place, address(second)); // the first is still read
        first.release();
        second.release();
    }

    @Test
    void doesNotGoBackTwice() {
        PooledBuffer lease = PooledBuffer.of(100_000);
        lease.release();
        assertThrows(IllegalStateException.class, lease::release);
        assertThrows(IllegalStateException.class, lease::retain);
    }
}
