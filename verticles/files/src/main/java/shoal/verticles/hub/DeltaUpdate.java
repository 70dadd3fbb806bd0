package shoal.verticles.hub;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.SharedTensor;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.HttpDownloadResponse;
import shoal.verticles.web.HttpRangeReader;
import shoal.verticles.web.PermanentFailureException;

/**
 * Builds a newer GGUF file from an older one and range requests. The hub lists only the hash of a whole file, so a sample decides
 * whether a tensor is copied, and the caller checks the result. It is written from front to back, so any download can resume it.
 */
final class DeltaUpdate {
    private static final int HEADER_STEP_BYTES = 256 << 10;
    private static final int SAMPLE_BYTES = 1024;
    private static final int BUFFER_BYTES = 1 << 18;

    /** The JDK keeps so many connections to a server alive. */
    private static final int CONNECTIONS = 5;

    private final HttpRangeReader remote;
    private final Duration timeout;
    private final HubFile file;
    private final ResolveListener listener;

    DeltaUpdate(HttpRangeReader remote, Duration timeout, HubFile file, ResolveListener listener) {
        this.remote = remote;
        this.timeout = timeout;
        this.file = file;
        this.listener = listener;
    }

    /** Extends the partial file up to the last unchanged tensor. @throws MalformedException if a file is no GGUF */
    void extend(Path partial, Path earlier) throws IOException {
        try (Arena arena = Arena.ofShared();
                FileChannel older = FileChannel.open(earlier)) {
            MemorySegment old = older.map(FileChannel.MapMode.READ_ONLY, 0, older.size(), arena);
            Gguf before = GgufReader.read(old);
            try (FileChannel out = FileChannel.open(
                    partial, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                out.position(out.size());
                Gguf header = header(out, before.dataOffset());
                List<SharedTensor> same = unchanged(SharedTensor.between(before, header), old);
                listener.note(DiskSpaceCheck.format(
                                same.stream().mapToLong(SharedTensor::size).sum())
                        + " of it are unchanged and come from " + earlier);
                for (SharedTensor tensor : same) {

                    download(out, tensor.to());
                    while (out.position() < tensor.end()) {
                        long done = out.position() - tensor.to();
                        append(
                                out,
                                old.asSlice(tensor.from() + done, Math.min(BUFFER_BYTES, tensor.size() - done))
                                        .asByteBuffer());
                    }
                    // The padding after a tensor is zero, and not worth a request.
                    long padded =
                            Math.min(file.size(), tensor.end() + Math.floorMod(-tensor.end(), header.alignment()));
                    append(out, ByteBuffer.allocate((int) Math.max(0, padded - out.position())));
                }
            }
        }
    }

    /** @param expected the size of the older header */
    private Gguf header(FileChannel out, long expected) throws IOException {
        for (long size = expected + HEADER_STEP_BYTES; ; ) {
            download(out, Math.min(size, file.size()));
            try (Arena arena = Arena.ofConfined()) {
                switch (GgufReader.readStart(
                        out.map(FileChannel.MapMode.READ_ONLY, 0, out.size(), arena), file.size())) {
                    case GgufReader.Start.Whole(Gguf header) -> {
                        return header;
                    }
                    case GgufReader.Start.Partial(long needed) -> size = Math.max(needed, 2 * out.size());
                }
            }
        }
    }

    private List<SharedTensor> unchanged(List<SharedTensor> tensors, MemorySegment old) throws IOException {
        ExecutorService threads = Executors.newFixedThreadPool(CONNECTIONS);
        try {
            List<Future<Boolean>> verdicts = tensors.stream()
                    .map(tensor -> threads.submit(() -> looksSame(tensor, old)))
                    .toList();
            var same = new ArrayList<SharedTensor>();
            for (int i = 0; i < tensors.size(); i++) {
                if (verdicts.get(i).get()) {
                    same.add(tensors.get(i));
                }
            }
            return same;
        } catch (ExecutionException failure) {
            throw failure.getCause() instanceof IOException cause ? cause : new IOException(failure);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        } finally {
            threads.shutdownNow();
            threads.close();
        }
    }

    private boolean looksSame(SharedTensor tensor, MemorySegment old) throws IOException {
        int size = (int) Math.min(SAMPLE_BYTES, tensor.size());
        long middle = (tensor.size() - size) / 2;
        try (HttpDownloadResponse sample = range(tensor.to() + middle, tensor.to() + middle + size)) {
            return MemorySegment.ofArray(sample.body().readNBytes(size))
                            .mismatch(old.asSlice(tensor.from() + middle, size))
                    < 0;
        }
    }

    private void download(FileChannel out, long end) throws IOException {
        if (out.position() >= end) {
            return;
        }
        try (HttpDownloadResponse response = range(out.position(), end)) {
            var buffer = new byte[BUFFER_BYTES];
            while (out.position() < end) {
                int count = response.body().readNBytes(buffer, 0, (int) Math.min(buffer.length, end - out.position()));
                if (count == 0) {
                    throw new IOException("the connection ended early");
                }
                append(out, ByteBuffer.wrap(buffer, 0, count));
            }
        }
    }

    private void append(FileChannel out, ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            out.write(bytes);
        }
        listener.progress(new Progress(file.path(), out.position(), file.size()));
    }

    private HttpDownloadResponse range(long first, long end) throws IOException {
        HttpDownloadResponse response = remote.get(Map.of("Range", "bytes=" + first + "-" + (end - 1)), timeout);
        if (response.status() != 206 || !response.header("Content-Range").startsWith("bytes " + first + "-")) {
            response.close();
            throw new PermanentFailureException("the server gives no ranges");
        }
        return response;
    }
}
