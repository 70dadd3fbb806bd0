package shoal.verticles.models;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.CommandException;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.models.Delivery;
import shoal.core.models.DiskIntent;
import shoal.core.models.DiskKeeper;
import shoal.core.models.DiskMessage;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/**
 * Pulls, copies and removes models, and keeps this machine's disk in step with the swarm's list. One event loop; what blocks runs on
 * workers, or on threads that end with their work.
 */
public final class ModelStorageVerticle extends VerticleBase {
    private final PeerNetwork peers;
    private final CommandBus bus;
    private final LocalSwarmRecords book;
    private final ModelsContext host;
    private final Set<String> origins;
    private final LayerPrefetcher deliveries;
    private final LongSupplier memoryBytes;
    private final OwnDiskIntent intent;

    private Runnable stopListening = () -> {};
    private DiskReportCollector disks;
    private PullDriver pulls;
    private DiskReconcilerDriver keeper;
    private SharedDiskSurvey shared;
    private MirrorDriver mirrors;
    private volatile boolean stopped;

    /** It reads the machine's notes, and so blocks. */
    @SuppressWarnings("NullAway.Init") // they need the verticle's context
    public ModelStorageVerticle(
            Environment environment,
            PeerNetwork peers,
            CommandBus bus,
            Profile profile,
            ModelFileStore store,
            LocalSwarmRecords book,
            LongSupplier memoryBytes)
            throws IOException {
        this.peers = peers;
        this.bus = bus;
        this.book = book;
        host = new ModelsContext(
                book, bus, store, new LocalModelFiles(store, bus, book.models(), environment.variables()), environment);
        origins = profile.api().allowedPullOrigins();
        deliveries = new LayerPrefetcher(host, peers);
        this.memoryBytes = memoryBytes;
        intent = new OwnDiskIntent(book.models());
    }

    @Override
    public Future<?> start() {
        return vertx.executeBlocking(
                        () -> {
                            disks = new DiskReportCollector(context, peers, bus, book, this::ownDisk);
                            shared = new SharedDiskSurvey(host, disks);
                            pulls = new PullDriver(host, disks, origins);
                            return true;
                        },
                        false)
                .onSuccess(_ -> {
                    keeper = new DiskReconcilerDriver(context, host, pulls, this::addToList);
                    mirrors = new MirrorDriver(context, host, disks, shared, intent, keeper);
                })
                .compose(_ -> vertx.executeBlocking(
                        Executors.callable(
                                () -> host.store().quota().guardWith(new LastCopyGuard(host, disks, shared, intent))),
                        false))
                .compose(_ -> vertx.executeBlocking(Executors.callable(() -> pulls.resume(deliveries)), false))
                .onSuccess(_ -> listen());
    }

    /** The intent is read first. Otherwise a file could be reported that was deleted, and its intent ended, in between. */
    private DiskMessage ownDisk() throws IOException {
        DiskIntent now = intent.now();
        return new DiskMessage(keeper.report(memoryBytes.getAsLong()), now, null);
    }

    private void listen() {
        peers.onStream(
                StreamKind.MODELS,
                MembershipFrame.Delivery.class::isInstance,
                stream -> stream.onFrame(frame -> onThread(() -> deliveries.answer(stream.peer(), Delivery.of(frame)))
                        .onSuccess(answer -> stream.send(answer.toFrame()).onSuccess(_ -> stream.end()))
                        .onFailure(failure ->
                                stream.refuse(CommandException.codeOf(failure), ModelsContext.reason(failure)))));
        var changes = new ModelListChangeHandler(host, disks, pulls, keeper, deliveries);
        bus.answerLocally(
                BusAddresses.CHANGE_MODELS,
                order -> onThread(() -> {
                    changes.carryOut(order);
                    return true;
                }));
        bus.answerLocally(
                BusAddresses.LIST_MODELS,
                wish -> onThread(() -> ModelListing.json(
                        book.models(),
                        wish.isFresh() ? disks.survey() : shared.recent().survey(),
                        wish.couldChange() && book.right().includes(ModelList.TO_CHANGE))));
        bus.answerLocally(
                BusAddresses.DISK_LIMITS,
                root -> DiskKeeper.newest(host.list().listed()).get(root) instanceof ModelFiles files
                                && files.keepers().size() > 1
                        ? onThread(() -> disks.survey().limits(files))
                        : Future.succeededFuture(Map.<NodeId, List<LayerRange>>of()));
        bus.listen(BusAddresses.FETCH_BEGUN, news -> vertx.executeBlocking(() -> keeper.reclaim(news.piecesRoot())));
        bus.listen(BusAddresses.FILE_SEEDED, _ -> changed(false));
        var supplies = new ModelAvailabilityCheck(host, peers, disks);
        bus.answerLocally(BusAddresses.SUPPLY, file -> onThread(() -> supplies.of(file)));
        bus.answerLocally(
                BusAddresses.COPIES,
                isFresh -> onThread(() -> ModelReplicationReport.of(
                        book.models(), isFresh ? host.plan(disks.confirmed(_ -> true)) : shared.recent())));
        bus.listen(BusAddresses.FILE_GONE, _ -> {
            keeper.fileChanged();
            changed(true);
        });
        bus.listen(BusAddresses.FILE_DAMAGED, _ -> changed(true));
        peers.onPeer(peer -> {
            if (peer.id().equals(book.owner()) && peer.role() == Role.RENDEZVOUS) {
                keeper.stir(false);
            }
            if (peer.role() != Role.CLIENT) {
                mirrors.machinesChanged();
            }
        });
        peers.onPeerLost(peer -> {
            if (peer.role() != Role.CLIENT) {
                mirrors.machinesChanged();
            }
        });
        stopListening = book.models().onChange(() -> {
            disks.spreadIfListChanged();
            keeper.stir(true);
            mirrors.disksChanged();
        });
        disks.start(new DiskReportCollector.Listener() {
            @Override
            public void heardNews() {
                mirrors.disksChanged();
            }

            @Override
            public DiskMessage.@Nullable Attachment answer(DiskMessage.Attachment question) {
                if (question instanceof DiskMessage.Reminder) {
                    mirrors.reminded();
                }
                return question instanceof DiskMessage.AskSurvey wish ? shared.answer(wish) : null;
            }
        });
        keeper.stir(false);
        mirrors.machinesChanged();
    }

    private void changed(boolean doubts) {
        disks.spread();
        keeper.stir(doubts);
        mirrors.disksChanged();
    }

    private boolean addToList() throws IOException {
        return listBrought();
    }

    /** Returns false while no other member has told which names are taken. */
    private boolean listBrought() throws IOException {
        var change = new SwarmSwitch(book.store());
        if (book.isOwner()
                || !book.right().includes(ModelList.TO_CHANGE)
                || SwarmSwitch.toBring(book).isEmpty()) {
            return true;
        }
        if (disks.survey().machines().stream().filter(DiskSurvey.Seen::isOn).count() < 2) {
            return false;
        }
        change.listBrought(book);
        return true;
    }

    private <T> Future<T> onThread(Callable<T> work) {
        Promise<T> result = Promise.promise();
        Thread.ofVirtual().name("models").start(() -> {
            try {
                T value = work.call();
                context.runOnContext(_ -> result.complete(value));
            } catch (Exception | Error failure) {
                if (!stopped) {
                    context.runOnContext(_ -> result.fail(
                            new CommandException(CommandException.codeOf(failure), ModelsContext.reason(failure))));
                }
            }
        });
        return result.future();
    }

    @Override
    public Future<?> stop() {
        stopped = true;
        stopListening.run();
        pulls.stop();
        keeper.stop();
        mirrors.stop();
        return Future.succeededFuture();
    }
}
