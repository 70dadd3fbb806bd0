package shoal.testkit.lab;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;
import java.util.PriorityQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;

/**
 * A UDP proxy that delays, loses and paces datagrams in both directions. A datagram to {@link #entrance} reaches the target, which
 * sees one address of this machine for each sender. It owns one thread and its sockets until it is closed.
 */
public final class UdpPath implements AutoCloseable {
    private static final int MAX_DATAGRAM_BYTES = 65_536;
    private static final int SOCKET_BUFFER_BYTES = 8 << 20;
    private static final int MAX_SENDERS = 256;
    private static final long NAP_NANOS = 200_000;

    private record Datagram(
            long dueNanos,
            long order,
            DatagramChannel from,
            @Nullable SocketAddress to,
            ByteBuffer bytes) implements Comparable<Datagram> {
        @Override
        public int compareTo(Datagram other) {
            return dueNanos != other.dueNanos
                    ? Long.signum(dueNanos - other.dueNanos)
                    : Long.compare(order, other.order);
        }
    }

    private volatile Conditions conditions;
    private final InetSocketAddress target;

    private final Selector selector;
    private final DatagramChannel front;
    private final Endpoint entrance;
    private final Map<SocketAddress, DatagramChannel> backs = new HashMap<>();
    private final PriorityQueue<Datagram> onTheWay = new PriorityQueue<>();
    private final ByteBuffer input = ByteBuffer.allocateDirect(MAX_DATAGRAM_BYTES);
    private final Lane there;
    private final Lane back;
    private final AtomicLong passed = new AtomicLong();
    private final AtomicLong lost = new AtomicLong();
    private final Thread thread;
    private long order;
    private volatile Predicate<SocketAddress> cut = _ -> false;
    private volatile Predicate<SocketAddress> near = _ -> false;
    private volatile boolean closed;

    /** @param seed of what is lost */
    public UdpPath(Endpoint target, Conditions conditions, long seed) {
        this.conditions = conditions;
        this.target = new InetSocketAddress(target.host(), target.port());
        there = new Lane(seed);
        back = new Lane(~seed);
        try {
            selector = Selector.open();
            front = open(null);
            var bound = (InetSocketAddress) front.getLocalAddress();
            entrance = new Endpoint(bound.getAddress().getHostAddress(), bound.getPort());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        thread =
                Thread.ofPlatform().daemon().name("udp-path-" + entrance.port()).start(this::run);
    }

    /** Where to send to. */
    public Endpoint entrance() {
        return entrance;
    }

    /** What the path does to what comes from now on. */
    public void become(Conditions next) {
        conditions = next;
    }

    /** From now on nothing comes through, or again what the conditions let through. */
    public void cut(boolean nothingPasses) {
        cut = _ -> nothingPasses;
    }

    /**
     * From now on nothing comes through from these senders, nor to them.
     *
     * @param senders asked on the path's own thread, for each datagram
     */
    public void cut(Predicate<SocketAddress> senders) {
        cut = senders;
    }

    /** From now on these senders and their answers are not delayed. The predicate is asked on the path's own thread. */
    public void near(Predicate<SocketAddress> senders) {
        near = senders;
    }

    /** Bytes that have come through, both ways. */
    public long passedBytes() {
        return passed.get();
    }

    /**
     * How much of its rate the path was used for, from the target to the senders: from when first more came than passes (slow start is
     * over) until the last datagram, 0..1. 0 while it was never full, or has no limit.
     */
    public double usedBack() {
        return back.used();
    }

    /** Bytes in those datagrams. */
    public long usedBackBytes() {
        return back.busyBytes();
    }

    /** Datagrams that have not. */
    public long lostDatagrams() {
        return lost.get();
    }

    /** @param sender whose answers come on it; null for the one that all send to */
    private DatagramChannel open(@Nullable SocketAddress sender) throws IOException {
        DatagramChannel channel = DatagramChannel.open();
        channel.setOption(StandardSocketOptions.SO_RCVBUF, SOCKET_BUFFER_BYTES);
        channel.setOption(StandardSocketOptions.SO_SNDBUF, SOCKET_BUFFER_BYTES);
        channel.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        channel.configureBlocking(false);
        channel.register(selector, SelectionKey.OP_READ, sender);
        return channel;
    }

    private void run() {
        try {
            while (!closed) {
                Datagram first = onTheWay.peek();
                long wait = first == null ? Long.MAX_VALUE : first.dueNanos - System.nanoTime();
                if (wait == Long.MAX_VALUE) {
                    selector.select();
                } else if (wait > 1_000_000) {
                    selector.select(wait / 1_000_000);
                } else {
                    // A selector waits a millisecond at least, and spinning would take a core.
                    LockSupport.parkNanos(Math.min(wait, NAP_NANOS));
                    selector.selectNow();
                }
                for (SelectionKey key : selector.selectedKeys()) {
                    receive((DatagramChannel) key.channel(), (SocketAddress) key.attachment());
                }
                selector.selectedKeys().clear();
                sendDue();
            }
        } catch (IOException failure) {
            if (!closed) {
                throw new UncheckedIOException("the path " + entrance + " broke", failure);
            }
        }
    }

    private void receive(DatagramChannel channel, @Nullable SocketAddress sender) throws IOException {
        while (true) {
            input.clear();
            SocketAddress from = channel.receive(input);
            if (from == null) {
                return;
            }
            input.flip();
            if (sender != null) {
                take(back, front, sender, sender);
                continue;
            }
            DatagramChannel out = backs.get(from);
            if (out == null && backs.size() < MAX_SENDERS) {
                out = open(from);
                backs.put(from, out);
            }
            if (out != null) {
                take(there, out, target, from);
            }
        }
    }

    private void take(Lane lane, DatagramChannel out, SocketAddress to, SocketAddress sender) {
        Conditions conditions = this.conditions;
        int size = input.remaining();
        OptionalLong due = lane.arrival(conditions, size, System.nanoTime());
        if (due.isEmpty() || cut.test(sender)) {
            lost.incrementAndGet();
            return;
        }
        byte[] bytes = new byte[size];
        input.get(bytes);
        onTheWay.add(new Datagram(
                due.getAsLong() - (near.test(sender) ? conditions.delayNanos() : 0),
                order++,
                out,
                to,
                ByteBuffer.wrap(bytes)));
    }

    private void sendDue() throws IOException {
        for (Datagram next = onTheWay.peek();
                next != null && next.dueNanos - System.nanoTime() <= 0;
                next = onTheWay.peek()) {
            onTheWay.remove();
            int size = next.bytes.remaining();
            if (next.from.send(next.bytes, next.to) == size) {
                passed.addAndGet(size);
            } else { // the socket's buffer is full
                lost.incrementAndGet();
            }
        }
    }

    @Override
    public void close() {
        closed = true;
        selector.wakeup();
        try {
            thread.join(TimeUnit.SECONDS.toMillis(10));
            for (DatagramChannel channel : backs.values()) {
                channel.close();
            }
            front.close();
            selector.close();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
