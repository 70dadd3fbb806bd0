package shoal.engine.arch;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Stream;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;

/** A mesh between threads. It has no clock: a member dies at a chosen message, and the others find its links ended behind what it has sent. */
final class QueueMesh implements Mesh {
    private static final ByteBuffer END = ByteBuffer.allocate(0);

    /** Helpers report this for some of their turns, so the leader shifts rows in the middle of each batch. */
    private static final long SLOW_TURN_NANOS = 3_000_000;

    private final List<List<BlockingQueue<ByteBuffer>>> links;
    private final Random times;
    private final int own;
    private volatile boolean open = true;
    private volatile int sent;
    private volatile int diesAt = -1;

    private QueueMesh(List<List<BlockingQueue<ByteBuffer>>> links, int own) {
        this.links = links;
        this.own = own;
        times = new Random(1000L * own);
    }

    static List<QueueMesh> of(int members) {
        var links = Stream.generate(() -> Stream.<BlockingQueue<ByteBuffer>>generate(LinkedBlockingQueue::new)
                        .limit(members)
                        .toList())
                .limit(members)
                .toList();
        return Stream.iterate(0, rank -> rank + 1)
                .limit(members)
                .map(rank -> new QueueMesh(links, rank))
                .toList();
    }

    int sent() {
        return sent;
    }

    /** It dies instead of sending the message with this number. */
    void dieAt(int message) {
        diesAt = message;
    }

    @Override
    public boolean has(int rank) {
        return rank != own;
    }

    @Override
    public void send(int rank, ByteBuffer message) {
        if (sent == diesAt || !open) {
            close();
            throw new MeshException("member " + own + " has died");
        }
        sent = sent + 1;
        ByteBuffer copy = ByteBuffer.allocate(message.remaining()).put(message).flip();
        if (own > 0 && copy.remaining() > Long.BYTES) {
            copy.order(ByteOrder.LITTLE_ENDIAN).putLong(0, times.nextInt(4) == 0 ? SLOW_TURN_NANOS : 0);
        }
        links.get(own).get(rank).add(copy);
    }

    @Override
    public boolean isDrained(int rank) {
        return true;
    }

    @Override
    public ByteBuffer receive(int rank, long patienceNanos, Runnable meanwhile) {
        meanwhile.run();
        return await(rank);
    }

    @Override
    public ByteBuffer await(int rank) {
        try {
            ByteBuffer message = links.get(rank).get(own).take();
            if (message == END) {
                throw new MeshException("member " + rank + " is gone");
            }
            return message.order(ByteOrder.LITTLE_ENDIAN);
        } catch (InterruptedException interrupted) {
            throw new MeshException("interrupted", interrupted);
        }
    }

    @Override
    public boolean isOpen() {
        return open;
    }

    @Override
    public void close() {
        open = false;
        links.get(own).forEach(link -> link.add(END));
    }
}
