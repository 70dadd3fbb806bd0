package shoal.verticles.testbed;

import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;

/** A pipe without a bound. The JDK's own break when a writing thread ends or is interrupted, which a process's streams never do. */
final class MemoryPipe extends InputStream {
    private final Deque<ByteBuffer> chunks = new ArrayDeque<>();
    private boolean isEnded;

    final OutputStream sink = new OutputStream() {
        @Override
        public void write(int value) {
            write(new byte[] {(byte) value}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) {
            add(Arrays.copyOfRange(bytes, offset, offset + length));
        }

        @Override
        public void close() {
            end();
        }
    };

    private synchronized void add(byte[] bytes) {
        if (!isEnded && bytes.length > 0) {
            chunks.add(ByteBuffer.wrap(bytes));
            notifyAll();
        }
    }

    private synchronized void end() {
        isEnded = true;
        notifyAll();
    }

    @Override
    public int read() throws IOException {
        var one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public synchronized int read(byte[] into, int offset, int length) throws IOException {
        try {
            while (chunks.isEmpty() && !isEnded) {
                wait();
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
        if (chunks.isEmpty()) {
            return -1;
        }
        int count = Math.min(length, available());
        if (!chunks.getFirst().get(into, offset, count).hasRemaining()) {
            chunks.removeFirst();
        }
        return count;
    }

    @Override
    public synchronized int available() {
        return chunks.isEmpty() ? 0 : chunks.getFirst().remaining();
    }
}
