package shoal.verticles.web;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.ZipException;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.WebAddress;

/** Downloads one file, has it hashed meanwhile, and resumes by range requests (RFC 9110, section 14). It takes one stream, unless {@link ParallelRanges} are faster. */
public final class ResumableDownload {
    /** The most consecutive attempts that may bring no new byte, unless the job waits for the network. */
    public static final int ATTEMPTS = 6;

    private static final int DOUBTED_REFUSALS = 3;
    private static final int BUFFER_BYTES = 1 << 18;
    private static final long WRITE_NANOS = 50_000_000;
    private static final Pattern CONTENT_RANGE = Pattern.compile("bytes (\\d{1,18})-(\\d{1,18})/(\\d{1,18}|\\*)");

    /** The hub's storage refuses a request for all of a larger file, and one for all of its rest. */
    private static final long MAX_UNBOUNDED_BYTES = 50_000_000_000L;

    private static final long RANGE_BYTES = 8L << 30;

    private final HttpRangeReader remote;
    private final ParallelRanges ranges;
    private final URI address;
    private final Duration timeout;
    private final long bytesPerSecond;
    private final Target target;
    private final long startNanos = System.nanoTime();
    private @Nullable HashingFileAppender file;
    private @Nullable PausedStream paused;

    /** A server goes on counting cancelled connections for a moment, so its next refusals are not final. */
    private int doubtedRefusals;

    private long received;
    private boolean boundsRanges;

    /**
     * The point at which a download resumes.
     *
     * @param offset less than the file's size, so that the range is never empty
     * @param validator for If-Range; empty where the address itself fixes the content
     */
    public record Resume(long offset, String validator) {
        /** With a date in If-Range, a server may leave the date out of its answer. One that ignores If-Range would then pass. */
        Map<String, String> headers(String range) {
            return validator.startsWith("\"")
                    ? Map.of("Range", "bytes=" + range, "If-Range", validator)
                    : Map.of("Range", "bytes=" + range);
        }
    }

    /** The owner of the partial file. */
    public interface Target {
        Path partial();

        /** The size of the whole file, if it is known before any request; else -1. */
        default long listedSize() {
            return -1;
        }

        /** Is called before each attempt. */
        Resume resume() throws IOException;

        /**
         * Sees a response before the partial file is touched, and may refuse it. If {@link #resume} answers differently afterwards,
         * the request is made again.
         */
        void inspect(HttpDownloadResponse response) throws IOException;

        /**
         * Accepts a response, or throws a {@link PermanentFailureException}.
         *
         * @param offset of its first byte; at 0 the partial file starts anew
         * @param size of the whole file, or -1 if the server does not state it
         * @param validator the strong ETag or the date; may be empty
         * @return the size of the whole file, or -1 to read until the body ends
         */
        long accept(long offset, long size, String validator) throws IOException;

        /** Starts a new hash, which another thread feeds with the whole file in multiples of 1 MiB. */
        Consumer<ByteBuffer> newHasher(long size) throws IOException;

        /** @param size -1 while it is unknown */
        void progress(long done, long size) throws IOException;

        /** The file is whole, and its hash has got this far. That takes long only after much was kept of an earlier run. */
        default void hashing(long done, long size) {}
    }

    /** @param bytesPerSecond at most; 0 for no limit */
    public ResumableDownload(
            HttpDownloadClient client, URI address, Duration timeout, long bytesPerSecond, Target target) {
        this(client, address, timeout, bytesPerSecond, target, System::nanoTime);
    }

    /** @param clock times the connections */
    ResumableDownload(
            HttpDownloadClient client,
            URI address,
            Duration timeout,
            long bytesPerSecond,
            Target target,
            LongSupplier clock) {
        this.remote = new HttpRangeReader(client, address);
        ranges = new ParallelRanges(remote, timeout, clock);
        this.address = address;
        this.timeout = timeout;
        this.bytesPerSecond = bytesPerSecond;
        this.target = target;
        boundsRanges = target.listedSize() > MAX_UNBOUNDED_BYTES;
    }

    /**
     * Blocks until the partial file is whole, hashed and on disk. After a failure it holds what has arrived.
     *
     * @return how many bytes travelled
     */
    public long run(RetryPolicy retries) throws IOException {
        long furthest = 0;
        int wasted = 0;
        try {
            while (true) {
                long before = received;
                try {
                    if (attemptOrFallBack()) {
                        return received;
                    }
                } catch (IOException failure) {
                    if (file != null && file.length() > furthest) {
                        furthest = file.length();
                        wasted = 0;
                        retries.reset();
                    } else if (received > before && ++wasted >= ATTEMPTS) {
                        throw failure; // The network is there, and brings the same bytes again and again.
                    }
                    if (!(failure instanceof HttpStatusException)) {
                        ranges.forgetFailures();
                    }
                    retries.awaitNext(failure);
                }
            }
        } finally {
            closeFile();
        }
    }

    private boolean attemptOrFallBack() throws IOException {
        try {
            return attempt();
        } catch (IOException failure) {
            if (!RetryPolicy.isPermanent(failure) || failure instanceof FileSystemException) {
                throw failure;
            }
            if (paused instanceof PausedStream first && file instanceof HashingFileAppender into) {
                paused = null;
                try (first) {
                    ranges.giveUp();
                    receive(
                            first.from(into.length(), _ -> target.progress(into.length(), into.size())),
                            into,
                            first.end());
                }
                return finishIfWhole(into);
            }
            throw doubtedRefusals-- > 0 ? new IOException(failure.getMessage(), failure) : failure;
        }
    }

    /** Returns false if another request must follow: for the next range, or because the target has found earlier bytes to resume from. */
    private boolean attempt() throws IOException {
        Resume resume = target.resume();
        Map<String, String> headers = resume.offset > 0 || boundsRanges
                ? resume.headers(resume.offset + "-" + (boundsRanges ? resume.offset + RANGE_BYTES - 1 : ""))
                : Map.of();
        HttpDownloadResponse response = null;
        try {
            response = remote.get(headers, timeout);
            boolean isRange = response.status() == 206;
            if (isRange && resume.offset > 0 && !response.continues(resume.validator)) {
                throw discard("the file there has changed, or its server does not tell");
            }
            target.inspect(response);
            if (!target.resume().equals(resume)) {
                return false;
            }
            long offset = isRange ? resume.offset : 0;
            if (file != null && (offset == 0 || offset != file.length())) {
                closeFile();
            }
            long size = target.accept(
                    offset, isRange ? sizeOfWhole(response, offset) : response.length(), response.validator());
            closePaused();
            HashingFileAppender into = file != null ? file : new HashingFileAppender(target.partial(), offset);
            file = into;
            if (size >= 0 && into.size() < 0) {
                into.expect(size, target.newHasher(size));
            }
            long end = isRange && boundsRanges ? endOfRange(response) : Long.MAX_VALUE;
            if (receive(response.body(), into, end)) {
                var first = new PausedStream(response, into.length(), end);
                paused = first;
                response = null;
                doubtedRefusals = DOUBTED_REFUSALS;
                ranges.copy(rest(into), size, bytes -> {
                    received += bytes.length;
                    into.append(bytes, bytes.length);
                    target.progress(into.length(), size);
                    first.keepOpen(into.length());
                });
            }
            return finishIfWhole(into);
        } catch (HttpStatusException failure) {
            if (failure.status() == 400 && !boundsRanges) {
                boundsRanges = true;
                return false;
            }
            throw failure.status() == 416 ? discard("the file there has become shorter") : failure;
        } catch (ZipException damaged) {
            throw new PermanentFailureException(WebAddress.shown(address)
                    + " comes with Content-Encoding: gzip, but is no valid gzip. Use another server.");
        } finally {
            if (response != null) {
                response.close();
            }
        }
    }

    private boolean finishIfWhole(HashingFileAppender into) throws IOException {
        if (into.length() == into.size()) {
            closePaused();
            into.finish(hashed -> target.hashing(hashed, into.size()));
            return true;
        }
        if (target.resume().offset() != into.length()) {
            throw new PermanentFailureException(
                    WebAddress.shown(address)
                            + " gives the file only in ranges, without an ETag or a date to tell its version. Use another server.");
        }
        return false;
    }

    private void closePaused() {
        if (paused != null) {
            paused.close();
            paused = null;
        }
    }

    private Resume rest(HashingFileAppender into) throws IOException {
        return new Resume(into.length(), target.resume().validator());
    }

    /** Deletes the partial file, so that the next attempt starts anew. */
    private IOException discard(String reason) throws IOException {
        closeFile();
        Files.deleteIfExists(target.partial());
        return new IOException(reason);
    }

    private long sizeOfWhole(HttpDownloadResponse response, long offset) throws PermanentFailureException {
        Matcher range = CONTENT_RANGE.matcher(response.header("Content-Range"));
        if (range.matches() && Long.parseLong(range.group(1)) == offset && Long.parseLong(range.group(2)) >= offset) {
            if (range.group(3).equals("*")) {
                return -1;
            }
            long size = Long.parseLong(range.group(3));
            if (size > offset && (file == null || file.size() < 0 || file.size() == size)) {
                return size;
            }
        }
        throw new PermanentFailureException(
                WebAddress.shown(address) + " answers another range than was asked for. Use another server.");
    }

    private static long endOfRange(HttpDownloadResponse response) {
        Matcher range = CONTENT_RANGE.matcher(response.header("Content-Range"));
        return range.matches() ? Long.parseLong(range.group(2)) + 1 : Long.MAX_VALUE;
    }

    /**
     * Returns true if it has stopped because several connections are to go on.
     *
     * @param end the offset behind the body's last byte, if that is not the file's end
     */
    private boolean receive(InputStream body, HashingFileAppender into, long end) throws IOException {
        var buffer = new byte[bytesPerSecond > 0 ? Math.clamp(bytesPerSecond / 20, 1, BUFFER_BYTES) : BUFFER_BYTES];
        ranges.measureFrom(into.length());
        while (into.length() != into.size() && into.length() < end) {
            if (!copySome(body, buffer, into, end)) {
                if (into.size() >= 0) {
                    throw new IOException("the connection ended early");
                }
                into.expect(into.length(), target.newHasher(into.length()));
            }
            target.progress(into.length(), into.size());
            if (bytesPerSecond > 0) {
                LockSupport.parkNanos((long) (1e9 * received / bytesPerSecond) - (System.nanoTime() - startNanos));
            } else if (ranges.areDue(into.length(), into.size())
                    && target.resume().offset() > 0
                    && ranges.areOffered(rest(into), into.size())) {
                return true;
            }
        }
        return false;
    }

    /**
     * Gathers TLS records into one aligned write, which costs the kernel far less than a write for each. Returns false
     * at the end.
     */
    private boolean copySome(InputStream body, byte[] buffer, HashingFileAppender into, long end) throws IOException {
        long missing = (into.size() < 0 ? end : Math.min(end, into.size())) - into.length();
        int wanted = (int) Math.min(buffer.length - into.length() % buffer.length, missing);
        long begun = System.nanoTime();
        int filled = 0;
        try {
            do {
                int count = body.read(buffer, filled, wanted - filled);
                if (count < 0) {
                    return false;
                }
                filled += count;
            } while (filled < wanted && System.nanoTime() - begun < WRITE_NANOS);
            return true;
        } finally {
            received += filled;
            into.append(buffer, filled);
        }
    }

    private void closeFile() throws IOException {
        closePaused();
        if (file != null) {
            file.close();
            file = null;
        }
    }
}
