package shoal.verticles.web;

import java.io.IOException;
import java.io.InputStream;

/**
 * A download's first connection, while {@link ParallelRanges} bring the file. It stays open, since it alone outlives a link's signature,
 * and a server that has refused further connections still serves it.
 */
final class PausedStream implements AutoCloseable {
    /** Servers close a connection that takes nothing for a minute, and the sockets between hold some megabytes. */
    private static final double MOST_BYTES_PER_NANO = 100e3 / 1e9;

    private final HttpDownloadResponse response;
    private final long end;
    private final long first;
    private final long sinceNanos = System.nanoTime();
    private long offset;

    /** @param end as in {@link #end} */
    PausedStream(HttpDownloadResponse response, long offset, long end) {
        this.response = response;
        this.offset = offset;
        this.end = end;
        first = offset;
    }

    /** The offset behind its last byte, if that is not the file's end. */
    long end() {
        return end;
    }

    /** Drops a few of the bytes that the file has already, without waiting for any. */
    void keepOpen(long fileLength) {
        long due = Math.min(fileLength, first + (long) ((System.nanoTime() - sinceNanos) * MOST_BYTES_PER_NANO));
        try {
            InputStream body = response.body();
            offset += body.readNBytes(Math.clamp(due - offset, 0, body.available())).length;
        } catch (IOException closed) {
            // It fails again if it is ever needed.
        }
    }

    /** Reads on to that offset. @param sink gets no bytes, but is called all the while, so that the download can be cancelled */
    InputStream from(long fileLength, ParallelRanges.Sink sink) throws IOException {
        while (offset < fileLength) {
            long count = Math.min(fileLength - offset, 1 << 16);
            response.body().skipNBytes(count);
            offset += count;
            sink.take(new byte[0]);
        }
        return response.body();
    }

    @Override
    public void close() {
        response.close();
    }
}
