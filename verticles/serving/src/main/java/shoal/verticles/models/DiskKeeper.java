package shoal.verticles.models;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.base.Hash256;
import shoal.codec.base.ModelName;
import shoal.codec.models.DiskReport;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.codec.models.ModelList;
import shoal.codec.wire.Frame;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.Local;
import shoal.verticles.client.Blocking;

/** Keeps this machine's disk in step with the list: it describes what {@code up} has named, brings what is due, and frees the rest. */
final class DiskKeeper {
    private static final Logger LOG = LoggerFactory.getLogger(DiskKeeper.class);

    private final Host host;
    private final ModelDisk disk;
    private final Pulls pulls;
    private final Map<Hash256, Holding> holdings = new ConcurrentHashMap<>();
    private final Set<String> complaints = new HashSet<>();

    /** The files of {@code up} that this start has looked at. */
    private final Set<String> described = new HashSet<>();

    /** Those that may still write. */
    private final List<Holding> ending = new ArrayList<>();

    /** A coordinator that has not heard of a removal may have the file fetched once more. */
    private final Map<Hash256, ModelDisk.Claim> freed = new ConcurrentHashMap<>();

    private volatile boolean stopped;

    private interface Chore {
        boolean isDone() throws IOException;
    }

    DiskKeeper(Host host, Pulls pulls) {
        this.host = host;
        this.pulls = pulls;
        disk = host.disk();
    }

    /** It blocks. */
    DiskReport report(long memoryBytes) throws IOException {
        List<DiskReport.Pull> running = pulls.report();
        var held = new LinkedHashMap<Hash256, DiskReport.Held>();
        for (ModelFiles files : newest(host.list().listed()).values()) {
            Holding holding = holdings.get(files.root());
            boolean isHashing = isPulled(files) && disk.mayBeRestored(files.root());
            held.put(
                    files.root(),
                    isHashing
                            ? disk.held(files.root(), files.weights().size(), "")
                            : holding != null && holding.files().equals(files)
                                    ? disk.held(files.root(), holding.owedBytes(), holding.trouble())
                                    : disk.held(files.root(), Holding.estimate(host, files), ""));
            if (files.projector() instanceof Frame.FileEntry projector) {
                held.put(projector.piecesRoot(), disk.held(projector.piecesRoot(), 0, ""));
            }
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

    /** The files of {@code up} alone are described anew, and never restored. */
    private boolean isPulled(ModelFiles files) {
        List<String> named = host.book().roster().charter().models();
        return host.list().listed().stream()
                .anyMatch(entry -> !named.contains(entry.file())
                        && entry.files() instanceof ModelFiles other
                        && other.root().equals(files.root()));
    }

    /** Where several names have the same weights, the shares of the newest hold. */
    static Map<Hash256, ModelFiles> newest(List<ModelEntry> entries) {
        return entries.stream()
                .sorted(Comparator.comparingLong(ModelEntry::stamp))
                .flatMap(entry -> Stream.ofNullable(entry.files()))
                .collect(Collectors.toMap(ModelFiles::root, files -> files, (_, later) -> later));
    }

    /** Returns whether the file was freed before, and so has to be looked at again. It blocks. */
    boolean reclaim(Hash256 root) {
        ModelDisk.Claim claim = freed.remove(root);
        if (claim != null) {
            disk.claim(root, claim.name());
        }
        return claim != null;
    }

    void doubt() {
        holdings.values().forEach(Holding::doubt);
    }

    /** Returns whether nothing is left for a later turn. It blocks. */
    synchronized boolean tidy() {
        boolean done = attempt(pulls::endOvertaken);
        var named = new HashSet<String>(host.book().roster().charter().models());
        for (ModelEntry entry : host.list().listed()) {
            if (host.book().isOwner() && named.contains(entry.file())) {
                done &= attempt(() -> describe(entry));
            }
        }
        // A pull claims its files before it lists them, and ends after that.
        List<ModelDisk.Claim> claims = disk.claims();
        Set<String> pulling = pulls.runningNames();
        ModelList list = host.list();
        var users = new HashMap<Hash256, String>();
        for (ModelEntry entry : list.listed()) {
            if (entry.files() instanceof ModelFiles files) {
                files.all().forEach(file -> users.put(file.piecesRoot(), entry.name()));
                done &= attempt(() -> keep(entry, files, named.contains(entry.file())));
            }
        }
        users.forEach(disk::claim);
        done &= attempt(() -> hold(newest(list.listed().stream()
                .filter(entry -> entry.state() == ModelEntry.State.PULLED && !named.contains(entry.file()))
                .toList())));
        for (ModelDisk.Claim claim : claims) {
            if (!users.containsKey(claim.root())) {
                done &= !pulling.contains(ModelName.plain(claim.name())) && attempt(() -> free(claim, list));
            }
        }
        // What has just been freed may be the room that the list needs.
        done &= attempt(() -> {
            host.book().models().save();
            return true;
        });
        return done;
    }

    /** One model's trouble holds up no other. */
    private boolean attempt(Chore chore) {
        try {
            return stopped || chore.isDone();
        } catch (IOException | RuntimeException failure) {
            if (!stopped && complaints.add(Host.reason(failure))) {
                LOG.warn("the models' files are not in order yet: {}", Host.reason(failure));
            }
            return false;
        }
    }

    private boolean describe(ModelEntry entry) throws IOException {
        if (described.contains(entry.file())) {
            return true;
        }
        Path link = host.book().models().namedLinks().resolve(entry.file());
        String projectorName = ProjectorNames.forModel(entry.file());
        Frame.FileEntry projector = disk.named(entry.name(), projectorName).orElse(null);
        Frame.FileEntry weights = projector == null && Files.exists(link.resolveSibling(projectorName))
                ? null
                : disk.named(entry.name(), entry.file()).orElse(null);
        if (weights == null) {
            return false;
        }
        ModelFiles files = entry.files();
        if (files == null || !files.weights().equals(weights) || !Objects.equals(files.projector(), projector)) {
            host.book()
                    .models()
                    .put(entry.withFiles(ModelDisk.whole(
                            link, weights, projector, List.of(), host.book().machine())));
        }
        described.add(entry.file());
        return true;
    }

    private boolean keep(ModelEntry entry, ModelFiles files, boolean isNamed) throws IOException {
        if (!isNamed) {
            String file = ModelEntry.fileOf(entry.name(), entry.stamp());
            disk.restore(files.root(), file);
            if (files.projector() instanceof Frame.FileEntry projector) {
                disk.restore(projector.piecesRoot(), ProjectorNames.forModel(file));
            }
        }
        if (entry.sourcesFreed()) {
            if (!pulls.runningNames().isEmpty()) {
                return false;
            }
            disk.freeSources(files.root());
        }
        return true;
    }

    private boolean hold(Map<Hash256, ModelFiles> wanted) throws IOException {
        var seeds = new HashMap<Hash256, URI>();
        wanted.forEach((root, files) -> {
            if (files.webSeed() instanceof URI seed && disk.isOnHub(seed)) {
                seeds.put(root, seed);
            }
        });
        host.bus().tell(Addresses.WEB_SEEDS, Map.copyOf(seeds));
        for (Holding holding : holdings.values()) {
            if (!holding.files().equals(wanted.get(holding.files().root()))) {
                holding.end();
                holdings.remove(holding.files().root());
                ending.add(holding);
            }
        }
        ending.removeIf(holding -> !holding.isRunning());
        boolean done = true;
        for (ModelFiles files : wanted.values()) {
            Holding holding = holdings.get(files.root());
            if (holding == null) {
                holding = new Holding(host, files);
                holdings.put(files.root(), holding);
            }
            done &= holding.advance();
        }
        return done;
    }

    private boolean free(ModelDisk.Claim claim, ModelList list) throws IOException {
        ModelEntry last = list.find(claim.name()).orElse(null);
        if (last == null) {
            return true; // It is from another swarm, or the list is yet to come.
        }
        if (last.state() == ModelEntry.State.DROPPED || last.state() == ModelEntry.State.NAMED) {
            if (host.book().isOwner()) {
                disk.forget(claim);
                return true;
            }
            if (list.listed().stream().anyMatch(entry -> entry.files() == null)) {
                return true; // It may be named again under another name, which the list's next change will tell.
            }
        }
        // A pull claims its files last, and may share them or their safetensors with this model.
        if (isLoaded(claim.root())
                || !claim.paths().isEmpty() && !pulls.runningNames().isEmpty()) {
            return false;
        }
        host.bus().tell(Addresses.FETCH_CANCEL, claim.root());
        if (ending.stream()
                .anyMatch(holding -> holding.files().all().stream()
                        .anyMatch(file -> file.piecesRoot().equals(claim.root())))) {
            return false;
        }
        disk.free(claim);
        freed.put(claim.root(), claim);
        return true;
    }

    /** A machine that computes nothing does not answer. */
    private boolean isLoaded(Hash256 root) {
        return Blocking.await(host.bus()
                .ask(Addresses.LOADED, new Local.AskLoaded())
                .map(loaded -> loaded.shards().stream()
                        .anyMatch(shard -> shard.piecesRoot().equals(root)))
                .otherwise(false));
    }

    void stop() {
        stopped = true;
        holdings.values().forEach(Holding::stop);
    }
}
