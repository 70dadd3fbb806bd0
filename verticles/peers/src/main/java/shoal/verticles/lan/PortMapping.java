package shoal.verticles.lan;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.verticles.lan.MappingProtocol.Grant;

/**
 * A UDP port that the home router forwards to this machine. The router is asked by PCP, then NAT-PMP, then UPnP; a thread of its
 * own renews the mapping at half its lifetime. Only the default gateway is asked, and only if its address is a private one.
 */
public final class PortMapping implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PortMapping.class);

    /** It is short, so that a restarted router or a new outer address is noticed, and a killed process leaves no port open long. */
    private static final Duration LIFETIME = Duration.ofMinutes(10);

    private static final Duration MIN_PAUSE = Duration.ofSeconds(1);
    private static final Duration MAX_PAUSE_AFTER_FAILURE = Duration.ofSeconds(30);
    private static final Duration RENEWAL_TIMEOUT = Duration.ofSeconds(6);
    private static final Duration REMOVAL_TIMEOUT = Duration.ofSeconds(2);

    private final Gateway.Finder finder;
    private final int port;
    private final List<Consumer<Endpoint>> listeners = new CopyOnWriteArrayList<>();
    private final CountDownLatch closed = new CountDownLatch(1);
    private volatile Held held;

    private record Held(Gateway gateway, MappingProtocol protocol, Grant grant) {}

    private PortMapping(Gateway.Finder finder, int port, Held held) {
        this.finder = finder;
        this.port = port;
        this.held = held;
    }

    /** Names the present router, for {@link #open}. @throws IOException if there is none that may be asked */
    public static String router() throws IOException {
        return Gateway.find().identity();
    }

    /**
     * Blocks for at most the timeout. Three seconds leave enough for UPnP behind a router that ignores the other two.
     *
     * @param router the only one that is asked, also for renewals
     * @throws IOException if there is no mapping; its message is the reason, as a clause for the user
     */
    public static PortMapping open(int port, String router, Duration timeout) throws IOException {
        return open(
                () -> {
                    Gateway present = Gateway.find();
                    if (!present.identity().equals(router)) {
                        throw new IOException(
                                "this is another router than the one that opened the port; shoal invite --other-home changes to it");
                    }
                    return present;
                },
                port,
                timeout);
    }

    static PortMapping open(Gateway.Finder finder, int port, Duration timeout) throws IOException {
        Bounds.requireRange("port", port, 1, 65_535);
        var mapping = new PortMapping(finder, port, negotiate(finder.find(), port, port, Deadline.after(timeout)));
        Thread.ofPlatform().daemon().name("port-mapping").start(mapping::keep);
        return mapping;
    }

    /** The router's outer address as the router knows it, and the forwarded port. */
    public Endpoint outside() {
        Grant grant = held.grant();
        return new Endpoint(grant.address().getHostAddress(), grant.port());
    }

    /** "PCP", "NAT-PMP" or "UPnP". */
    public String how() {
        return held.protocol().name();
    }

    /** The listener is called on the mapping's thread when a renewal brings another outer address or port. */
    public void onChange(Consumer<Endpoint> listener) {
        listeners.add(listener);
    }

    /** Removes the mapping. Blocks for at most two seconds, after a renewal that is under way has ended. */
    @Override
    public synchronized void close() {
        if (closed.getCount() == 0) {
            return;
        }
        closed.countDown();
        try {
            if (finder.find().equals(held.gateway())) {
                held.protocol().unmap(held.grant(), Deadline.after(REMOVAL_TIMEOUT));
            }
        } catch (IOException failed) {
            LOG.warn("the router did not remove its forwarding of {}: {}", outside(), failed.getMessage());
        }
    }

    private static Held negotiate(Gateway gateway, int port, int wanted, Deadline deadline) throws IOException {
        var reasons = new ArrayList<String>();
        boolean isAnswered = false;
        for (MappingProtocol protocol :
                List.of(new Pcp(gateway, port), new NatPmp(gateway, port), new Igd(gateway, port))) {
            try {
                return map(gateway, protocol, wanted, protocol instanceof Igd ? deadline : deadline.share(0.15));
            } catch (MappingProtocol.BehindAnotherException | InterruptedIOException futile) {
                throw futile;
            } catch (IOException failed) {
                isAnswered |= !(failed instanceof Datagrams.NoAnswerException);
                reasons.add(protocol.name() + ": " + failed.getMessage());
            }
        }
        throw new IOException("the router " + gateway.router().getHostAddress()
                + (isAnswered ? " opens no port (" + String.join("; ", reasons) + ")" : " opens no ports on request"));
    }

    private static Held map(Gateway gateway, MappingProtocol protocol, int wanted, Deadline deadline)
            throws IOException {
        Grant grant = protocol.map(wanted, LIFETIME, deadline);
        if (grant.port() == 0 || grant.lifetime().isZero()) {
            throw new IOException("nothing granted");
        }
        try {
            MappingProtocol.requirePublic(gateway, grant.address());
        } catch (MappingProtocol.BehindAnotherException useless) {
            // PCP tells the outer address only with a mapping.
            try {
                protocol.unmap(grant, deadline);
            } catch (IOException left) {
                useless.addSuppressed(left);
            }
            throw useless;
        }
        return new Held(gateway, protocol, grant);
    }

    private void keep() {
        boolean isFailing = false;
        try {
            while (!closed.await(pauseMillis(isFailing), TimeUnit.MILLISECONDS)) {
                Endpoint before = outside();
                try {
                    renew();
                    isFailing = false;
                } catch (IOException failed) {
                    if (!isFailing) {
                        LOG.warn("the forwarding of {} was not renewed: {}; trying on", before, failed.getMessage());
                    }
                    isFailing = true;
                }
                Endpoint now = outside();
                if (!now.equals(before)) {
                    listeners.forEach(listener -> listener.accept(now));
                }
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private long pauseMillis(boolean isFailing) {
        Duration longest = isFailing ? MAX_PAUSE_AFTER_FAILURE : LIFETIME.dividedBy(2);
        return Math.clamp(held.grant().lifetime().toMillis() / 2, MIN_PAUSE.toMillis(), longest.toMillis());
    }

    private synchronized void renew() throws IOException {
        if (closed.getCount() == 0) {
            return;
        }
        // The machine may have another address by now, or be in a network where the router's address is a stranger's.
        Gateway gateway = finder.find();
        int wanted = held.grant().port();
        Deadline deadline = Deadline.after(RENEWAL_TIMEOUT);
        if (gateway.equals(held.gateway())) {
            try {
                held = map(gateway, held.protocol(), wanted, deadline.share(0.5));
                return;
            } catch (IOException failed) {
                LOG.debug("{} renews nothing ({}); trying all protocols", how(), failed.getMessage());
            }
        }
        held = negotiate(gateway, port, wanted, deadline);
    }
}
