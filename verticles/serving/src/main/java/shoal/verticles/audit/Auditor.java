package shoal.verticles.audit;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.Overlays;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Claim;
import shoal.core.audit.SignedClaim;
import shoal.core.audit.StageSetup;
import shoal.core.member.Signer;
import shoal.engine.generate.Recomputation;
import shoal.engine.model.ModelFile;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.Presence;
import shoal.engine.model.Stage;
import shoal.engine.sampling.Sampler;
import shoal.verticles.bus.AuxiliaryFileFetch;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * Recomputes other nodes' layers, which it fetches if it must. It always uses CPU kernels, on a thread of its own, so a node with a GPU
 * can audit too and its own stages do not wait. It keeps the sequences of recent audits, so the next audit of an answer computes only
 * what is new. All fields belong to that thread.
 */
final class Auditor {
    private static final long IDLE_MILLIS = 60_000;
    private static final int MAX_SEQUENCES = 64;
    private static final int MAX_STAGES = 16;

    private final Vertx vertx;
    private final CommandBus bus;
    private final Profile profile;
    private final ModelFileStore store;
    private final Signer signer;
    private final UnaryOperator<Kernels> aroundKernels;
    private final WorkerExecutor thread;
    private final LinkedHashMap<StageSetup, Layers> open = new LinkedHashMap<>(16, 0.75f, true);

    /** The one that was used longest ago comes first. */
    private final List<Recomputation> sequences = new ArrayList<>();

    private @Nullable Kernels kernels;
    private boolean used;

    /** @param holder under which the store keeps the file from eviction */
    private record Layers(ModelFile file, Stage stage, Hash256 weights, String holder) {}

    Auditor(
            Vertx vertx,
            CommandBus bus,
            Profile profile,
            ModelFileStore store,
            Signer signer,
            UnaryOperator<Kernels> aroundKernels) {
        this.vertx = vertx;
        this.bus = bus;
        this.profile = profile;
        this.store = store;
        this.signer = signer;
        this.aroundKernels = aroundKernels;
        thread = vertx.createSharedWorkerExecutor("audit", 1, 1, TimeUnit.HOURS);
        vertx.setPeriodic(IDLE_MILLIS, _ -> thread.executeBlocking(this::closeIfIdle, false));
    }

    /** @param mayFetch whether layers that are not here are fetched */
    Future<SignedClaim> recompute(AuditMessage.Recompute wish, boolean mayFetch) {
        StageSetup setup = wish.setup();
        if (!Recomputation.canRepeat(setup)) {
            return Future.failedFuture("it has no kernels that add in the order " + Bounds.printable(setup.order()));
        }
        return thread.executeBlocking(() -> open.containsKey(setup), false)
                .compose(isOpen -> isOpen ? Future.<@Nullable Path>succeededFuture() : fetch(wish, mayFetch))
                .compose(file -> AuxiliaryFileFetch.whole(bus, file == null ? Overlays.NONE : wish.overlays())
                        .compose(overlays ->
                                thread.executeBlocking(() -> compute(wish, layers(wish, file, overlays)), false)));
    }

    private Future<@Nullable Path> fetch(AuditMessage.Recompute wish, boolean mayFetch) {
        StageSetup setup = wish.setup();
        return vertx.executeBlocking(
                        () -> store.find(wish.weights())
                                .filter(StoredFile::isWhole)
                                .isPresent(),
                        false)
                .compose(isHere -> isHere || mayFetch
                        ? bus.ask(
                                BusAddresses.FETCH,
                                new TransferMessage.FetchFile(
                                        wish.weights(),
                                        Metainfo.checkName(wish.fileName()),
                                        List.of(),
                                        new TransferMessage.Part.Layers(setup.layers()),
                                        wish.fileSize(),
                                        null))
                        : Future.failedFuture(
                                "it lacks layers " + setup.layers() + ", and its profile lets it fetch none"))
                .map(TransferMessage.FileFetched::path);
    }

    private Layers layers(AuditMessage.Recompute wish, @Nullable Path fetched, List<Path> overlays) throws IOException {
        StageSetup setup = wish.setup();
        used = true;
        Layers known = open.get(setup);
        if (known != null) {
            return known;
        }
        if (fetched == null) {
            throw new IOException("it has just closed layers " + setup.layers());
        }
        if (open.size() == MAX_STAGES) {
            close(open.firstEntry().getKey());
        }
        // A file that became whole since the fetch lies elsewhere; one that another role has fetched is not in this
        // store.
        Optional<StoredFile> stored = store.find(wish.weights());
        ModelFile file = stored.isPresent()
                ? ModelFile.openSparse(stored.get().path(), stored.get()::holds)
                : ModelFile.openSparse(fetched, Presence.ALL);
        try {
            String holder = "an audit of layers " + setup.layers();
            var layers = new Layers(
                    file,
                    Recomputation.open(OverlaidModel.of(file, overlays), setup, kernels()),
                    wish.weights(),
                    holder);
            open.put(setup, layers);
            if (stored.isPresent()) {
                store.hold(wish.weights(), holder);
            }
            return layers;
        } catch (IOException | RuntimeException failure) {
            open.remove(setup);
            file.close();
            throw failure;
        }
    }

    private Kernels kernels() {
        if (kernels == null) {
            int threads = Math.max(1, profile.compute().threadCount() / 2);
            kernels = aroundKernels.apply(KernelChoice.open(new KernelSettings(KernelSettings.CPU, threads))
                    .kernels());
        }
        return kernels;
    }

    private SignedClaim compute(AuditMessage.Recompute wish, Layers layers) {
        Recomputation sequence = wish.first() == 0
                ? new Recomputation(
                        layers.stage(),
                        wish.setup(),
                        wish.choosing(),
                        sampling -> Sampler.of(
                                sampling, () -> Tokenizers.of(layers.file().header())))
                : take(wish);
        try {
            sequence.add(wish.rows());
        } catch (RuntimeException failure) {
            sequence.close();
            throw failure;
        }
        sequences.add(sequence);
        long bytes = sequences.stream().mapToLong(Recomputation::sizeBytes).sum();
        while (sequences.size() > MAX_SEQUENCES
                || sequences.size() > 1 && bytes > profile.audit().cacheBytes()) {
            Recomputation oldest = sequences.removeFirst();
            bytes -= oldest.sizeBytes();
            oldest.close();
        }
        return sequence.claim().signedBy(signer);
    }

    private Recomputation take(AuditMessage.Recompute wish) {
        Claim wanted = Claim.about(wish.setup(), wish.first(), wish.before(), wish.choosing());
        // The newest comes first: an older one of the same input may stem from a fault that has passed.
        for (int i = sequences.size() - 1; i >= 0; i--) {
            if (sequences.get(i).claim().isAbout(wanted)) {
                return sequences.remove(i);
            }
        }
        throw new IllegalStateException(
                "it no longer has the positions before " + wish.first() + "; raise audit.cacheBytes there");
    }

    private boolean closeIfIdle() throws IOException {
        if (!used) {
            closeAll();
        }
        used = false;
        return true;
    }

    private boolean closeAll() throws IOException {
        for (StageSetup setup : List.copyOf(open.keySet())) {
            close(setup);
        }
        if (kernels != null) {
            kernels.close();
            kernels = null;
        }
        return true;
    }

    private void close(StageSetup setup) throws IOException {
        List<Recomputation> ending = sequences.stream()
                .filter(each -> each.claim().setup().equals(setup))
                .toList();
        sequences.removeAll(ending);
        ending.forEach(Recomputation::close);
        Layers layers = Objects.requireNonNull(open.remove(setup));
        layers.stage().close();
        layers.file().close();
        store.release(layers.weights(), layers.holder());
    }

    Future<?> close() {
        return thread.executeBlocking(this::closeAll, false).otherwiseEmpty();
    }
}
