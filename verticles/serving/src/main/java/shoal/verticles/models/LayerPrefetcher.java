package shoal.verticles.models;

import io.vertx.core.Future;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.Urgency;
import shoal.core.member.Member;
import shoal.core.models.Delivery;
import shoal.core.models.DeliveryProgress;
import shoal.core.models.DiskKeeper;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.hub.DiskSpaceCheck;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.StoredFile;

/**
 * Prefetches a pulled model's layers to the disks of the machines that will compute them. Nothing is loaded, and nothing depends on it: a
 * request fetches what is missing. Its methods block, and may be called on any thread.
 */
final class LayerPrefetcher {
    private static final Logger LOG = LoggerFactory.getLogger(LayerPrefetcher.class);
    private static final long FOLLOW_NANOS = 200_000_000;
    private static final Duration PLAN_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration BRING_TIMEOUT = Duration.ofSeconds(5);

    private final ModelsContext host;
    private final PeerNetwork peers;
    private final Map<Delivery.Bring, Coming> coming = new ConcurrentHashMap<>();

    /** Layers on their way to this machine. */
    private static final class Coming {
        volatile @Nullable Bitfield pieces;
        volatile @Nullable String failure;
        volatile boolean ended;
        volatile long askedNanos;
    }

    LayerPrefetcher(ModelsContext host, PeerNetwork peers) {
        this.host = host;
        this.peers = peers;
    }

    /** Returns when the layers have arrived, or are not worth the wait. */
    void deliver(String model, DiskSurvey survey, Consumer<Progress> listener) {
        survey.list().find(model).map(ModelEntry::files).ifPresent(files -> deliver(files, survey, listener));
    }

    private void deliver(ModelFiles files, DiskSurvey survey, Consumer<Progress> listener) {
        List<ModelFiles.Share> plan = plan(files.root(), survey);
        var progress = new DeliveryProgress(plan, System.nanoTime());
        while (progress.isWorthWaiting(System.nanoTime())) {
            var asked = new LinkedHashMap<ModelFiles.Share, Future<Delivery>>();
            progress.open()
                    .forEach(stage -> asked.put(
                            stage,
                            ask(stage.machine(), new Delivery.Bring(files.root(), stage.layers()), BRING_TIMEOUT)));
            asked.forEach((stage, answer) -> {
                if (host.bus().await(answer.otherwiseEmpty()) instanceof Delivery.Brought now) {
                    progress.heard(stage, now, System.nanoTime());
                } else {
                    progress.failed(stage);
                    String why = answer.failed() ? ModelsContext.reason(answer.cause()) : "it gave a wrong answer.";
                    listener.accept(
                            Progress.step(names(List.of(stage)) + " gets its layers with the first request: " + why));
                }
            });
            if (progress.totalBytes() > 0) {
                listener.accept(
                        new Progress("sending the layers to their machines", progress.bytes(), progress.totalBytes()));
            }
            if (!progress.open().isEmpty()) {
                LockSupport.parkNanos(FOLLOW_NANOS);
            }
        }
        if (!progress.open().isEmpty()) {
            listener.accept(Progress.step("the layers of " + names(progress.open()) + " arrive in the background"));
        }
    }

    /** The first machine that could coordinate the model is asked, since only such a one learns what the nodes can do. */
    private List<ModelFiles.Share> plan(Hash256 root, DiskSurvey survey) {
        List<DiskSurvey.Seen> computing = survey.computing();
        if (computing.stream()
                .allMatch(seen -> seen.report()
                        .of(root)
                        .filter(held -> held.pieces().isFull())
                        .isPresent())) {
            return List.of();
        }
        for (DiskSurvey.Seen seen : survey.machines()) {
            if (seen.isOn()
                    && seen.member().right().includes(Right.COORDINATE)
                    && host.bus()
                                    .await(ask(seen.member().id(), new Delivery.AskPlan(root), PLAN_TIMEOUT)
                                            .otherwiseEmpty())
                            instanceof Delivery.Plan plan) {
                return plan.stages();
            }
        }
        return List.of();
    }

    private String names(List<ModelFiles.Share> stages) {
        return stages.stream()
                .map(stage -> host.book()
                        .roster()
                        .member(stage.machine())
                        .map(Member::name)
                        .orElse(stage.machine().toShortHex()))
                .distinct()
                .collect(Collectors.joining(" and "));
    }

    private Future<Delivery> ask(NodeId machine, Delivery question, Duration timeout) {
        return peers.connect(machine)
                .compose(peer -> peer.ask(StreamKind.MODELS, question.toFrame(), timeout))
                .timeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .map(Delivery::of)
                .onFailure(failure -> LOG.debug("{} was not answered: {}", question, failure.getMessage()));
    }

    Delivery answer(PeerConnection asker, Delivery question) throws IOException {
        if (!asker.right().includes(ModelList.TO_CHANGE)) {
            throw new CommandException(ErrorCode.NOT_ALLOWED, "only members that compute may pull models.");
        }
        return switch (question) {
            case Delivery.AskPlan(Hash256 root) -> {
                var stages = new ArrayList<ModelFiles.Share>();
                host.bus()
                        .await(host.bus().ask(BusAddresses.FORECAST, root))
                        .forEach((machine, runs) ->
                                runs.forEach(layers -> stages.add(new ModelFiles.Share(machine, layers))));
                yield new Delivery.Plan(stages);
            }
            case Delivery.Bring order -> bring(order);
            case Delivery.Plan _, Delivery.Brought _ ->
                throw new MalformedException("an answer came, and nothing was asked.");
        };
    }

    private Delivery.Brought bring(Delivery.Bring order) {
        ModelFiles files = DiskKeeper.newest(host.list().listed()).get(order.root());
        if (files == null
                || order.layers().last() >= files.facts().layers()
                || !host.book().right().includes(Right.COMPUTE)) {
            throw new CommandException(ErrorCode.NOT_FOUND, "it has no such layers to compute.");
        }
        if (host.disk().hasWhole(order.root())) {
            return new Delivery.Brought(files.weights().size(), files.weights().size());
        }
        // One that has ended unasked says nothing about the disk today.
        long now = System.nanoTime();
        coming.values().removeIf(old -> old.ended && now - old.askedNanos > BRING_TIMEOUT.toNanos());
        Coming layers = coming.computeIfAbsent(order, _ -> begin(files, order));
        layers.askedNanos = now;
        if (layers.failure instanceof String failure) {
            coming.remove(order, layers);
            throw new CommandException(failure);
        }
        StoredFile file = host.store().find(order.root()).orElse(null);
        Delivery.Brought brought = file != null && layers.pieces instanceof Bitfield pieces
                ? new Delivery.Brought(
                        pieces.and(file.verified()).sizeIn(file.metainfo().pieces()),
                        pieces.sizeIn(file.metainfo().pieces()))
                : new Delivery.Brought(0, 0);
        if (brought.isDone()) {
            coming.remove(order, layers);
        }
        return brought;
    }

    private Coming begin(ModelFiles files, Delivery.Bring order) {
        var layers = new Coming();
        ModelsContext.startThread("model-layers", () -> {
            try {
                fetch(files, new TransferMessage.Part.Layers(order.layers()), layers);
            } catch (IOException | RuntimeException failure) {
                layers.failure = ModelsContext.reason(failure);
            } finally {
                layers.ended = true;
            }
        });
        return layers;
    }

    private void fetch(ModelFiles files, TransferMessage.Part part, Coming layers) throws IOException {
        host.bus()
                .await(host.bus()
                        .ask(
                                BusAddresses.FETCH,
                                TransferMessage.FetchFile.of(files.weights(), new TransferMessage.Part.Header())));
        StoredFile here = host.store().find(files.root()).orElseThrow();
        Bitfield pieces = RequiredPieces.of(here, part).pieces();
        long lacking = pieces.minus(here.verified()).sizeIn(here.metainfo().pieces());
        if (lacking
                > Math.max(0, host.disk().room())) { // A request may evict other files for them, and a pull may not.
            throw new IOException("its disk has no room for " + DiskSpaceCheck.format(lacking) + " more.");
        }
        layers.pieces = pieces;
        host.bus()
                .await(host.bus()
                        .ask(
                                BusAddresses.FETCH,
                                TransferMessage.FetchFile.of(files.weights(), part)
                                        .as(Urgency.SOON)));
    }
}
