package shoal.verticles.coordinator.images;

import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;

import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.engine.vision.Picture;
import shoal.engine.vision.TokenGrid;

final class ImageEmbeddingCacheTest {
    @Test
    void eachScopeHasItsOwnVectors() {
        var cache = new ImageEmbeddingCache(1 << 20);
        var image = new Picture(Hash256.ZERO, new TokenGrid(2, 2));
        Function<String, Object> entry = scope -> Objects.requireNonNull(cache.hold(scope, List.of(image), 1, _ -> 0))
                .get(image);
        assertSame(entry.apply("ann"), entry.apply("ann"));
        assertNotSame(entry.apply("ann"), entry.apply("ben"));
    }

    @Test
    void aFileTakesRoomUntilItIsDecoded() {
        var cache = new ImageEmbeddingCache(1000);
        var image = new Picture(Hash256.ZERO, new TokenGrid(2, 2));
        var anns = Objects.requireNonNull(cache.hold("ann", List.of(image), 1, _ -> 600));
        assertNull(cache.hold("ben", List.of(image), 1, _ -> 600));
        anns.values().forEach(ImageEmbeddingCache.Entry::dropFile);
        assertNotNull(cache.hold("ben", List.of(image), 1, _ -> 600));
    }
}
