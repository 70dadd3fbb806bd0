package shoal.verticles.coordinator.audits;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.file.Files;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.WeakHashMap;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Evidence;
import shoal.core.audit.Verdict;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.driver.BackoffTimer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.proof.VerdictFolder;

/**
 * The nodes that get no work because a claim of theirs was false. The files of the {@link VerdictFolder} are the truth, so a bar
 * outlasts a restart, and ends when the owner removes the file. Each coordinator tells its own verdicts to all machines that it is
 * connected to. One event loop.
 */
public final class BanList {
    private static final Logger LOG = LoggerFactory.getLogger(BanList.class);
    private static final long LOOK_MILLIS = 2000;
    private static final long REST_MILLIS = 60_000;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final AuditCalls calls;
    private final VerdictFolder folder;
    private final Listener listener;

    /** Null for a node whose file is damaged. */
    private final Map<NodeId, @Nullable Verdict> barred = new TreeMap<>();

    /** Those whose file is not written, yet or at all. */
    private final Set<NodeId> unwritten = new HashSet<>();

    private final Set<PeerConnection> told = Collections.newSetFromMap(new WeakHashMap<>());

    /** The folder is touched by one task at a time, in order. */
    private Future<?> disk = Future.succeededFuture();
    /** Tells the machine's other coordinators. */
    private Consumer<Verdict> convicted = _ -> {};

    interface Listener {
        void barred(NodeId node, String why);

        void pardoned(NodeId node);
    }

    BanList(Vertx vertx, PeerNetwork endpoint, AuditCalls calls, VerdictFolder folder, Listener listener) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.calls = calls;
        this.folder = folder;
        this.listener = listener;
    }

    /** Completes when the folder has been read for the first time. */
    Future<?> start(CommandBus bus) {
        var pulse = new BackoffTimer(vertx, LOOK_MILLIS, REST_MILLIS, () -> {
            if (disk.isComplete()) {
                look().onComplete(_ -> tell());
            }
            return !barred.isEmpty();
        });
        bus.listen(BusAddresses.VERDICTS, news -> {
            heard(news);
            if (!barred.isEmpty()) {
                pulse.wake();
            }
        });
        bus.listen(BusAddresses.BUSY, _ -> pulse.wake());
        endpoint.onPeer(_ -> pulse.wake());
        convicted = verdict ->
                bus.tell(BusAddresses.VERDICTS, new ProofMessage.VerdictsHeard(verdict.judge(), List.of(verdict)));
        return look();
    }

    public boolean isBarred(NodeId node) {
        return barred.containsKey(node);
    }

    List<Verdict> verdicts() {
        return barred.values().stream().filter(Objects::nonNull).toList();
    }

    /** Bars the claim's node at once. Completes when the files are written, or could not be. */
    Future<?> convict(Evidence evidence, Hash256 right) {
        NodeId node = evidence.claim().node();
        if (isBarred(node)) {
            return disk;
        }
        var verdict = new Verdict(
                evidence.claim(),
                right,
                endpoint.nodeId(),
                System.currentTimeMillis() / 1000,
                folder.evidenceOf(node).toString());
        LOG.error(
                "node {} lied: it {}. It gets no more work until {} is removed. The evidence: shoal verify {} --model MODEL",
                node.toShortHex(),
                verdict.charge(),
                folder.verdictOf(node),
                verdict.evidence());
        bar(verdict);
        told.clear();
        tell();
        convicted.accept(verdict);
        return onDisk(() -> {
            folder.write(evidence);
            return true;
        });
    }

    private void bar(Verdict verdict) {
        NodeId node = verdict.node();
        barred.put(node, verdict);
        unwritten.add(node);
        onDisk(() -> {
                    folder.write(verdict);
                    return true;
                })
                .onSuccess(_ -> unwritten.remove(node));
        listener.barred(node, "it is barred for a false result");
    }

    private void heard(ProofMessage.VerdictsHeard news) {
        Set<NodeId> named = new HashSet<>();
        for (Verdict verdict : news.verdicts()) {
            named.add(verdict.node());
            if (verdict.judge().equals(news.judge()) && !isBarred(verdict.node())) {
                bar(verdict);
            }
        }
        for (Verdict known : verdicts()) {
            if (!news.judge().equals(endpoint.nodeId())
                    && known.judge().equals(news.judge())
                    && !named.contains(known.node())) {
                unwritten.remove(known.node());
                onDisk(() -> Files.deleteIfExists(folder.verdictOf(known.node())));
            }
        }
    }

    private Future<?> look() {
        Set<NodeId> before = Set.copyOf(barred.keySet());
        return onDisk(() -> {
                    var found = new HashMap<NodeId, @Nullable Verdict>();
                    folder.barred().forEach(node -> found.put(node, before.contains(node) ? null : folder.read(node)));
                    return found;
                })
                .onSuccess(found -> {
                    found.forEach((node, verdict) -> {
                        if (!isBarred(node)) {
                            LOG.warn(
                                    "node {} is barred until {} is removed", node.toShortHex(), folder.verdictOf(node));
                            barred.put(node, verdict);
                            told.clear();
                            listener.barred(node, "it is barred for a false result");
                        }
                    });
                    for (NodeId node : before) {
                        if (!found.containsKey(node) && !unwritten.contains(node)) {
                            LOG.info("node {} is let in again", node.toShortHex());
                            barred.remove(node);
                            told.clear();
                            listener.pardoned(node);
                        }
                    }
                });
    }

    /** A coordinator is told an empty list too, since it may have missed a pardon. */
    private void tell() {
        var own = new AuditMessage.Verdicts(verdicts().stream()
                .filter(verdict -> verdict.judge().equals(endpoint.nodeId()))
                .limit(AuditMessage.Verdicts.MAX)
                .toList());
        endpoint.connected().onSuccess(peers -> {
            for (PeerConnection peer : peers) {
                boolean cares = !own.verdicts().isEmpty() || peer.is(Role.COORDINATOR);
                if (cares
                        && (peer.is(Role.NODE) || peer.is(Role.COORDINATOR))
                        && peer.right().includes(Right.COMPUTE)
                        && told.add(peer)) {
                    calls.ask(peer, own, AuditMessage.Noted.class).onFailure(_ -> told.remove(peer));
                }
            }
        });
    }

    private <T> Future<T> onDisk(Callable<T> task) {
        Future<T> done = disk.transform(_ -> vertx.executeBlocking(task, false))
                .onFailure(failure -> LOG.warn("{}: {}", folder.directory(), failure.toString()));
        disk = done;
        return done;
    }
}
