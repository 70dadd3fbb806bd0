package shoal.verticles.web;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/**
 * A file that one thread appends to while a second hashes it and a third flushes it to disk. So the connection waits for neither,
 * not even when gigabytes of an earlier run must be hashed first. Disk errors are {@link PermanentFailureException}s.
 */
final class HashingFileAppender implements AutoCloseable {
    private static final int HASH_BYTES = 1 << 20;
    private static final long FLUSH_BYTES = 32L << 20;
    private static final long TELL_MILLIS = 500;

    private final Path path;
    private final FileChannel channel;
    private final List<FutureTask<Boolean>> followers = new ArrayList<>();
    private long size = -1;
    private long length;
    private volatile long hashed;
    private boolean closed;

    private interface Step {
        void take(long from, long to) throws IOException;
    }

    /** @param kept how many of the bytes that are there stay */
    HashingFileAppender(Path path, long kept) throws IOException {
        this.path = path;
        this.length = kept;
        channel = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
        channel.truncate(kept).position(kept);
    }

    /**
     * Starts hashing and flushing. The appending thread calls it once, as soon as it knows the final size.
     *
     * @param hasher gets all bytes in order, in direct buffers of 1 MiB except the last
     */
    void expect(long finalSize, Consumer<ByteBuffer> hasher) {
        size = finalSize;
        ByteBuffer buffer = ByteBuffer.allocateDirect((int) Math.min(HASH_BYTES, size));
        follow("download-hash", HASH_BYTES, (from, to) -> {
            buffer.clear().limit((int) (to - from));
            while (buffer.hasRemaining()) {
                if (channel.read(buffer, from + buffer.position()) < 0) {
                    throw new IOException("it has become shorter");
                }
            }
            hasher.accept(buffer.flip());
            hashed = to;
        });
        follow("download-flush", FLUSH_BYTES, (_, _) -> channel.force(false));
    }

    private void follow(String name, long stride, Step step) {
        var task = new FutureTask<>(() -> {
            for (long from = 0; from < size; from += stride) {
                long to = Math.min(size, from + stride);
                if (!awaitLength(to)) {
                    return false;
                }
                step.take(from, to);
            }
            return true;
        });
        followers.add(task);
        Thread.ofPlatform().daemon().name(name).start(task);
    }

    private synchronized boolean awaitLength(long wanted) throws InterruptedException {
        while (length < wanted && !closed) {
            wait();
        }
        return !closed;
    }

    /** The final size, or -1 while it is unknown. */
    long size() {
        return size;
    }

    synchronized long length() {
        return length;
    }

    void append(byte[] bytes, int count) throws PermanentFailureException {
        try {
            ByteBuffer buffer = ByteBuffer.wrap(bytes, 0, count);
            while (buffer.hasRemaining()) {
                channel.write(buffer);
            }
        } catch (IOException failure) {
            throw diskFailure(failure);
        }
        synchronized (this) {
            length += count;
            if (length % HASH_BYTES < count || length == size) {
                notifyAll();
            }
        }
    }

    /** Waits until the whole file is hashed and on disk. @param progress gets the hashed bytes, if there is a wait to speak of */
    void finish(LongConsumer progress) throws IOException {
        try {
            for (FutureTask<Boolean> follower : followers) {
                while (!endsSoon(follower)) {
                    progress.accept(hashed);
                }
            }
        } catch (ExecutionException failure) {
            throw diskFailure(Objects.requireNonNull(failure.getCause()));
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    private static boolean endsSoon(FutureTask<Boolean> follower) throws ExecutionException, InterruptedException {
        try {
            follower.get(TELL_MILLIS, TimeUnit.MILLISECONDS);
            return true;
        } catch (TimeoutException running) {
            return false;
        }
    }

    private PermanentFailureException diskFailure(Throwable cause) {
        return new PermanentFailureException(
                path + " cannot be written: " + cause.getMessage() + ". Check that disk and start it again.");
    }

    @Override
    public synchronized void close() throws IOException {
        closed = true;
        notifyAll();
        channel.close();
    }
}
