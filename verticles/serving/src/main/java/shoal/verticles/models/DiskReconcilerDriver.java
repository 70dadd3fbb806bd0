package shoal.verticles.models;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.ModelName;
import shoal.codec.wire.FileEntry;
import shoal.core.models.DiskKeeper;
import shoal.core.models.DiskKeeper.Chore;
import shoal.core.models.DiskKeeper.Effect;
import shoal.core.models.DiskKeeper.Input;
import shoal.core.models.DiskReport;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.driver.StateMachineDriver;

/**
 * Drives the {@link DiskKeeper}, which keeps the disk in step with the list of models. Its looks and chores run on threads that end
 * with their work. Any thread may call it.
 */
final class DiskReconcilerDriver {
    private static final Logger LOG = LoggerFactory.getLogger(DiskReconcilerDriver.class);

    /** A file of {@code up} that has changed gets the time to be hashed at the speed of a slow disk. */
    private static final long CHECKED_BYTES_PER_SECOND = 10_000_000;

    private static final long NOTICE_SECONDS = 10;

    private final ModelsContext host;
    private final Map<Hash256, Long> uncheckedSinceNanos = new ConcurrentHashMap<>();
    private final LocalModelFiles disk;
    private final PullDriver pulls;
    private final Context context;
    private final StateMachineDriver<Input, Effect> driver;
    private final Callable<Boolean> listing;
    private final Map<Hash256, ModelShareFetch> holdings = new ConcurrentHashMap<>();
    private final Set<String> complaints = ConcurrentHashMap.newKeySet();

    /** A coordinator that has not heard of a removal may have the file fetched once more. */
    private final Map<Hash256, LocalModelFiles.Claim> freed = new ConcurrentHashMap<>();

    private CompletableFuture<Boolean> nextTurn = new CompletableFuture<>();
    private CompletableFuture<Boolean> turn = nextTurn;
    private List<Hash256> mirrored = List.of();
    private volatile Set<Hash256> duties = Set.of();
    private volatile boolean stopped;

    /** Make it on the verticle's context. @param listing adds to the list what is due, and returns false while more is */
    DiskReconcilerDriver(Context context, ModelsContext host, PullDriver pulls, Callable<Boolean> listing) {
        this.context = context;
        this.host = host;
        this.pulls = pulls;
        this.listing = listing;
        disk = host.disk();
        driver = new StateMachineDriver<>(
                context.owner(), new DiskKeeper(StateMachineDriver.nowNanos()), new Input.Tick(), this::carryOut);
    }

    /** @param doubts as in {@link Input.Stirred} */
    void stir(boolean doubts) {
        driver.feed(new Input.Stirred(doubts));
    }

    /** Call it on the context. @param weights of the models of which this machine is to have a whole copy */
    void mirror(Set<Hash256> weights) {
        duties = weights;
        holdings.forEach((root, holding) -> {
            if (!weights.contains(root)) {
                holding.stopCopying();
            }
        });
        stir(true);
    }

    boolean isCopying(Hash256 weights) {
        return holdings.get(weights) instanceof ModelShareFetch holding && holding.isCopying();
    }

    void fileChanged() {
        driver.feed(new Input.Changed());
    }

    /** Blocks until a turn has passed that began after this call. */
    void tidy() {
        Promise<Boolean> passed = Promise.promise();
        context.runOnContext(_ -> {
            Future.fromCompletionStage(nextTurn).onComplete(passed);
            driver.feed(new Input.Hurry());
        });
        host.bus().await(passed.future());
    }

    /** It blocks. */
    DiskReport report(long memoryBytes) throws IOException {
        host.store().sweep();
        List<DiskReport.Pull> running = pulls.reports();
        var held = new LinkedHashMap<Hash256, DiskReport.Held>();
        for (ModelFiles files : DiskKeeper.newest(host.list().listed()).values()) {
            ModelShareFetch holding = holdings.get(files.root());
            boolean isHashing = isRestored(files) ? disk.mayBeRestored(files.root()) : isBeingChecked(files.weights());
            if (isHashing) {
                stir(false);
            }
            if (disk.missingFolder(files.root()) instanceof Path folder) {
                held.put(files.root(), disk.held(files.root(), 0, folder + " is missing"));
                continue;
            }
            held.put(
                    files.root(),
                    isHashing
                            ? disk.held(files.root(), files.weights().size(), "")
                            : holding != null && holding.files().equals(files)
                                    ? disk.held(files.root(), holding.owedBytes(), holding.trouble())
                                    : disk.held(files.root(), ModelShareFetch.estimate(host, files), ""));
        }
        for (FileEntry file : besideWeights()) {
            held.put(file.piecesRoot(), disk.held(file.piecesRoot(), 0, ""));
        }
        long promised = pulls.promisedBytes()
                + held.values().stream().mapToLong(DiskReport.Held::owedBytes).sum();
        return new DiskReport(
                Math.clamp(disk.room() - promised, 0, DiskReport.MAX_ROOM_BYTES),
                memoryBytes,
                List.copyOf(held.values()),
                running,
                holdings.values().stream()
                        .flatMap(holding -> holding.waits().stream())
                        .toList());
    }

    private boolean isBeingChecked(FileEntry weights) {
        long bytes = disk.unhashedBytes(weights);
        if (bytes == 0) {
            uncheckedSinceNanos.remove(weights.piecesRoot());
            return false;
        }
        long since = uncheckedSinceNanos.computeIfAbsent(weights.piecesRoot(), _ -> System.nanoTime());
        return Duration.ofNanos(System.nanoTime() - since).toSeconds()
                <= NOTICE_SECONDS + bytes / CHECKED_BYTES_PER_SECOND;
    }

    private List<FileEntry> besideWeights() {
        return listedFiles().flatMap(files -> files.besideWeights().stream()).toList();
    }

    private Stream<ModelFiles> listedFiles() {
        return host.list().listed().stream().flatMap(entry -> Stream.ofNullable(entry.files()));
    }

    /** The owner describes the files of {@code up} anew, and never restores them. */
    private boolean isRestored(ModelFiles files) {
        return host.list().listed().stream()
                .anyMatch(entry -> !(host.book().isOwner() && host.kept().contains(entry.file()))
                        && entry.files() instanceof ModelFiles other
                        && other.root().equals(files.root()));
    }

    /** A file that was freed before has to be looked at again. It blocks. */
    boolean reclaim(Hash256 root) {
        LocalModelFiles.Claim claim = freed.remove(root);
        if (claim != null) {
            disk.claim(root, claim.name());
            stir(false);
        }
        return claim != null;
    }

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Look() -> {
                turn = nextTurn;
                nextTurn = new CompletableFuture<>();
                ModelsContext.startThread("model-disk", () -> driver.feed(look()));
            }
            case Effect.Work(List<Chore> chores) -> {
                CompletableFuture<Boolean> end = turn;
                ModelsContext.startThread("model-disk", () -> {
                    Set<Chore> undone = chores.stream()
                            .filter(chore -> !attempt(() -> work(chore)))
                            .collect(Collectors.toSet());
                    driver.feed(new Input.Worked(undone));
                    end.complete(true);
                });
            }
        }
    }

    /** A pull claims its files before it lists them, and ends after that, so they are read in this order. */
    private Input look() {
        attempt(() -> {
            pulls.review();
            return true;
        });
        List<LocalModelFiles.Claim> claims = disk.claims();
        Set<String> pulling = pulls.runningNames();
        ModelList list = host.list();
        // A machine that computes nothing does not answer.
        Set<Hash256> loaded = host.bus()
                .await(host.bus()
                        .ask(BusAddresses.LOADED, new StageMessage.AskLoaded())
                        .map(all -> all.shards().stream()
                                .flatMap(shard -> shard.files().stream())
                                .collect(Collectors.toSet()))
                        .otherwise(Set.of()));
        return new Input.Looked(list, host.kept(), host.book().isOwner(), claims, pulling, usedByPulls(), loaded);
    }

    private boolean attempt(Callable<Boolean> work) {
        try {
            return stopped || work.call();
        } catch (Exception | Error failure) {
            if (!stopped && complaints.add(ModelsContext.reason(failure))) {
                LOG.warn("the models' files are not in order yet: {}", ModelsContext.reason(failure));
            }
            return false;
        }
    }

    /** Returns false if it has to be done again. */
    private boolean work(Chore chore) throws Exception {
        switch (chore) {
            case Chore.Describe(ModelEntry entry) -> {
                return describe(entry);
            }
            case Chore.Restore(ModelEntry entry, ModelFiles files) -> {
                String file = ModelEntry.fileOf(entry.name(), entry.stamp());
                disk.restore(files.root(), file);
                if (files.projector() instanceof FileEntry projector) {
                    disk.restore(projector.piecesRoot(), ProjectorNames.forModel(file));
                }
                for (FileEntry overlay : files.overlays().all()) {
                    disk.restore(overlay.piecesRoot(), overlay.name());
                }
            }
            case Chore.FreeSources(Hash256 root)
            when usedByPulls().contains(root) -> {
                return false;
            }
            case Chore.Free(DiskKeeper.Claim claim)
            when isWantedAgain(claim) -> {
                return false;
            }
            case Chore.FreeSources(Hash256 root) -> disk.freeSources(root);
            case Chore.Note(Hash256 root, String name) -> disk.claim(root, name);
            case Chore.Bring(ModelFiles files, boolean isKept) -> {
                ModelShareFetch holding = holdings.get(files.root()) instanceof ModelShareFetch begun
                        ? begun
                        : new ModelShareFetch(host, files);
                holdings.put(files.root(), holding);
                tellWebSeeds();
                ModelsContext.startThread("model-share", () -> bring(files, holding, isKept));
            }
            case Chore.Release(ModelFiles files) -> {
                if (holdings.remove(files.root()) instanceof ModelShareFetch holding) {
                    tellWebSeeds();
                    holding.end();
                }
            }
            case Chore.StopFetching(Hash256 root) -> host.bus().tell(BusAddresses.FETCH_CANCEL, root);
            case Chore.Forget(DiskKeeper.Claim claim) -> disk.forget((LocalModelFiles.Claim) claim);
            case Chore.Free(DiskKeeper.Claim claim) -> {
                disk.free((LocalModelFiles.Claim) claim);
                freed.put(claim.root(), (LocalModelFiles.Claim) claim);
            }
            case Chore.Save() -> {
                disk.countAgainstCaches();
                tellIfMirrored();
                host.book().models().save();
                return listing.call();
            }
        }
        return true;
    }

    /** A duty that has come meanwhile has found the model under way, and must have it brought again. */
    private void bring(ModelFiles files, ModelShareFetch holding, boolean isKept) {
        boolean isMirror = duties.contains(files.root());
        boolean isDone = holding.bring(isKept, () -> duties.contains(files.root()));
        context.runOnContext(_ ->
                driver.feed(new Input.Brought(files, isDone && (isMirror || !duties.contains(files.root())))));
    }

    /** The turn's earlier chores may have hashed for minutes, and a pull may have begun or ended since its look. */
    private boolean isWantedAgain(DiskKeeper.Claim claim) {
        return pulls.runningNames().contains(ModelName.plain(claim.name()))
                || usedByPulls().contains(claim.root())
                || listedFiles()
                        .flatMap(files -> files.all().stream())
                        .anyMatch(file -> file.piecesRoot().equals(claim.root()));
    }

    private Set<Hash256> usedByPulls() {
        Set<String> pulling = pulls.runningNames();
        return disk.claims().stream()
                .filter(claim -> pulling.contains(ModelName.plain(claim.name()))
                        || claim.files().stream().anyMatch(pulls::mayUse))
                .map(LocalModelFiles.Claim::root)
                .collect(Collectors.toSet());
    }

    private void tellWebSeeds() {
        var seeds = new HashMap<Hash256, URI>();
        holdings.forEach((root, holding) -> {
            if (holding.files().webSeed() instanceof URI seed && disk.isOnHub(seed)) {
                seeds.put(root, seed);
            }
        });
        host.bus().tell(BusAddresses.WEB_SEEDS, Map.copyOf(seeds));
    }

    private void tellIfMirrored() {
        List<Hash256> whole = host.book().models().all().stream()
                .filter(SwarmModel::kept)
                .flatMap(model -> Stream.ofNullable(model.weights()))
                .map(FileEntry::piecesRoot)
                .filter(disk::hasWhole)
                .toList();
        long wanted =
                host.book().models().all().stream().filter(SwarmModel::kept).count();
        if (duties.containsAll(whole) && !whole.equals(mirrored) && wanted > 0 && whole.size() == wanted) {
            mirrored = whole;
            host.bus().tell(BusAddresses.MIRRORED, true);
        }
    }

    private boolean describe(ModelEntry entry) throws IOException {
        Path link = host.book().models().namedLinks().resolve(entry.file());
        String projectorName = ProjectorNames.forModel(entry.file());
        FileEntry projector = disk.named(entry.name(), projectorName).orElse(null);
        FileEntry weights = projector == null && Files.exists(link.resolveSibling(projectorName))
                ? null
                : disk.named(entry.name(), entry.file()).orElse(null);
        if (weights == null) {
            return false;
        }
        ModelFiles files = entry.files();
        if (files == null || !files.weights().equals(weights) || !Objects.equals(files.projector(), projector)) {
            ModelFiles found = LocalModelFiles.whole(
                    link, weights, projector, List.of(), host.book().machine());
            ModelFiles next = files == null ? found : DisplacedModels.withLastProjector(host, files, found);
            if (!next.equals(files)) {
                host.book().models().put(entry.withFiles(next));
            }
        }
        return true;
    }

    void stop() {
        stopped = true;
        driver.stop();
        holdings.values().forEach(ModelShareFetch::stop);
    }
}
