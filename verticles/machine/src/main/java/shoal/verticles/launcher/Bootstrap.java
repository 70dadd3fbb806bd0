package shoal.verticles.launcher;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Backoff;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/**
 * Says hello to the first address that answers, before this process is part of anything, to learn where the cluster's event bus is.
 * Waits for a bootstrap that is not up yet, says so, and gives up in time; a refusal is final at once.
 */
final class Bootstrap {
    private static final Logger LOG = LoggerFactory.getLogger(Bootstrap.class);
    private static final Backoff PAUSES = Backoff.of(Duration.ofMillis(250), Duration.ofSeconds(3));
    private static final Duration ATTEMPT = Duration.ofSeconds(15);

    private Bootstrap() {}

    /**
     * Blocks until a bootstrap has said welcome.
     *
     * @param saved contacts of an earlier run, which are greeted when no bootstrap answers
     * @return what it said; without bus members, it takes commands by QUIC alone
     * @throws IllegalStateException with cause and remedy when time is up or this machine is refused
     */
    static ConnectionFrame.Welcome awaitWelcome(
            List<Endpoint> bootstrap,
            List<Contact> saved,
            Duration timeout,
            Identity identity,
            QuicEndpoint.Settings settings)
            throws InterruptedException {
        return awaitWelcome(bootstrap, saved, List.of(), timeout, identity, settings);
    }

    /** @param relays lead to peers that are known by id, and a bootstrap that is among them is tried over TCP too */
    static ConnectionFrame.Welcome awaitWelcome(
            List<Endpoint> bootstrap,
            List<Contact> saved,
            List<Endpoint> relays,
            Duration timeout,
            Identity identity,
            QuicEndpoint.Settings settings)
            throws InterruptedException {
        long deadline = System.nanoTime() + timeout.toNanos();
        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        try {
            QuicEndpoint endpoint = await(QuicEndpoint.open(vertx, identity, withoutListening(settings)));
            endpoint.askForBus();
            endpoint.useRelays(relays.stream()
                    .filter(relay -> !saved.isEmpty()
                            || bootstrap.contains(relay)
                            || bootstrap.stream().anyMatch(each -> each.peer() != null))
                    .toList());
            int failures = 0;
            boolean saidSo = false;
            while (true) {
                var reasons = new ArrayList<String>();
                for (Endpoint target : bootstrap) {
                    try {
                        PeerConnection peer = await(endpoint.connect(target));
                        ConnectionFrame.Welcome welcome = peer.welcome();
                        if (welcome != null && isInCluster(peer, welcome)) {
                            await(endpoint.close());
                            return welcome;
                        }
                        reasons.add(target + " has not joined a cluster yet.");
                        await(peer.close()); // it says so once on each connection
                    } catch (PeerRefusedException refused) {
                        if (refused.code() != ErrorCode.LOST) {
                            throw new IllegalStateException(refused.getMessage(), refused);
                        }
                        reasons.add(String.valueOf(refused.getMessage()));
                    }
                }
                if (!saved.isEmpty()) {
                    try {
                        ConnectionFrame.Welcome welcome = await(greetAny(endpoint, saved));
                        LOG.info("joins by a saved contact, without a bootstrap");
                        await(endpoint.close());
                        return welcome;
                    } catch (PeerRefusedException none) {
                        reasons.add("None of the " + saved.size() + " saved contacts answers.");
                    }
                }
                long left = deadline - System.nanoTime();
                if (left <= 0) {
                    throw new IllegalStateException("no bootstrap answered within " + timeout.toSeconds() + " s: "
                            + String.join(" ", reasons) + " Start the rendezvous, or name another with --bootstrap.");
                }
                if (!saidSo) {
                    LOG.info(
                            "waiting up to {} s for {}: {}",
                            timeout.toSeconds(),
                            bootstrap.isEmpty() ? "a saved contact" : bootstrap,
                            String.join(" ", reasons));
                    saidSo = true;
                }
                TimeUnit.NANOSECONDS.sleep(Math.min(left, PAUSES.nanos(failures++)));
            }
        } finally {
            vertx.close();
        }
    }

    private static boolean isInCluster(PeerConnection peer, ConnectionFrame.Welcome welcome) {
        return !welcome.busMembers().isEmpty() || peer.info().takes(StreamKind.COMMAND);
    }

    /** Greets all side by side. A refusal is not final here, since that machine may belong to another swarm by now. */
    private static Future<ConnectionFrame.Welcome> greetAny(QuicEndpoint endpoint, List<Contact> saved) {
        Promise<ConnectionFrame.Welcome> first = Promise.promise();
        List<Future<Void>> greetings = saved.stream()
                .map(contact -> endpoint.connect(contact).compose(peer -> {
                    ConnectionFrame.Welcome welcome = peer.welcome();
                    if (welcome == null || !isInCluster(peer, welcome)) {
                        return peer.close();
                    }
                    first.tryComplete(welcome);
                    return Future.<Void>succeededFuture();
                }))
                .toList();
        Future.join(greetings).onComplete(_ -> first.tryFail(new PeerRefusedException(ErrorCode.LOST, "none answers")));
        return first.future();
    }

    private static QuicEndpoint.Settings withoutListening(QuicEndpoint.Settings settings) {
        return new QuicEndpoint.Settings(
                null,
                List.of(),
                Role.CLIENT,
                settings.cluster(),
                settings.secret(),
                settings.software(),
                settings.protocol(),
                null,
                settings.local());
    }

    private static <T> T await(Future<T> future) {
        try {
            return future.toCompletionStage()
                    .toCompletableFuture()
                    .orTimeout(ATTEMPT.toMillis(), TimeUnit.MILLISECONDS)
                    .join();
        } catch (CompletionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw new PeerRefusedException(ErrorCode.LOST, String.valueOf(failure.getCause()));
        }
    }
}
