package shoal.verticles.coordinator.images;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.Collection;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.CommandException;
import shoal.engine.vision.Picture;

/**
 * A cache of images' embeddings, within a budget of memory. Those of running requests stay, since a stage that takes over needs them again.
 * Others stay while there is room, since clients send an image again in every turn. One event loop.
 */
final class ImageEmbeddingCache {
    private final long budgetBytes;
    private final LinkedHashMap<ImageCacheKey, Entry> entries = new LinkedHashMap<>(16, 0.75f, true);

    static final class Entry {
        private final long bytes;
        private long fileBytes;
        private int holders;

        /** Completes when the image is decoded; null before decoding has begun. */
        @Nullable Future<Void> decoded;

        final Promise<float[]> vectors = Promise.promise();

        /** False once a GPU may have made the vectors. */
        boolean isExact = true;

        /** Null unless its vectors are on their way. */
        @Nullable RemoteImageEncoding encoding;

        private Entry(long bytes, long fileBytes) {
            this.bytes = bytes;
            this.fileBytes = fileBytes;
        }

        /** The file counts only while it waits for the decoder. */
        void dropFile() {
            fileBytes = 0;
        }

        private long size() {
            return bytes + fileBytes;
        }

        boolean isHeld() {
            return holders > 0;
        }

        void release() {
            holders--;
        }
    }

    ImageEmbeddingCache(long budgetBytes) {
        this.budgetBytes = budgetBytes;
    }

    /** Forgets what a GPU has encoded, so that answers are exact again without it. */
    void dropInexact() {
        entries.values().removeIf(entry -> !entry.isExact && !entry.isHeld());
    }

    /**
     * Holds an entry for each image, which the caller releases.
     *
     * @return null if running requests leave no room
     * @throws CommandException if they could never fit
     */
    @Nullable Map<Picture, Entry> hold(
            String scope, Collection<Picture> images, long bytesPerToken, ToLongFunction<Picture> fileBytes) {
        entries.values().removeIf(entry -> entry.vectors.future().failed());
        var wanted = new LinkedHashMap<Picture, Entry>();
        images.forEach(image -> wanted.put(
                image,
                entries.getOrDefault(
                        new ImageCacheKey(scope, image),
                        new Entry(image.grid().tokens() * bytesPerToken, fileBytes.applyAsLong(image)))));
        long own = bytes(wanted.values().stream());
        if (own > budgetBytes) {
            throw new CommandException("the pictures need " + (own >> 20) + " MiB at the coordinator, which has "
                    + (budgetBytes >> 20) + " for them; send fewer, or lower coordinator.pictureTokens");
        }
        if (bytes(Stream.concat(
                                wanted.values().stream(),
                                entries.values().stream().filter(Entry::isHeld))
                        .distinct())
                > budgetBytes) {
            return null;
        }
        wanted.values().forEach(entry -> entry.holders++);
        wanted.forEach((image, entry) -> entries.put(new ImageCacheKey(scope, image), entry));
        long excess = bytes(entries.values().stream()) - budgetBytes;
        for (Iterator<Entry> oldest = entries.values().iterator(); excess > 0; ) {
            Entry entry = oldest.next();
            if (!entry.isHeld()) {
                excess -= entry.size();
                oldest.remove();
            }
        }
        return wanted;
    }

    private static long bytes(Stream<Entry> entries) {
        return entries.mapToLong(Entry::size).sum();
    }
}
