package shoal.verticles.pieceserver;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.swarm.Bitfield;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.SplitGgufView;
import shoal.verticles.store.StoredFile;

/**
 * Seeds each complete split set ({@code name-00001-of-00003.gguf}) also as one file, {@code name.gguf}. Coordinators
 * and nodes then treat it as any unsplit model, wherever its parts were cut. It runs on the verticle's context, except
 * for {@link #read}.
 */
final class SplitGgufSeeder {
    private static final Logger LOG = LoggerFactory.getLogger(SplitGgufSeeder.class);
    private static final long RETRY_MILLIS = 10_000;

    private final Vertx vertx;
    private final ModelFileStore store;
    private final SeededFileIndex catalog;
    private final Map<PartSet, Joined> joined = new ConcurrentHashMap<>();
    private final Set<PartSet> begun = new HashSet<>();
    private Map<Path, Metainfo> files = Map.of();
    private Set<PartSet> complete = Set.of();

    /** @param path where the joined file would lie */
    private record PartSet(Path path, List<Hash256> parts) {}

    private record Joined(SplitGgufView file, Metainfo metainfo) {}

    SplitGgufSeeder(Vertx vertx, ModelFileStore store, SeededFileIndex catalog) {
        this.vertx = vertx;
        this.store = store;
        this.catalog = catalog;
    }

    /** Follows the files that are seeded now. The future completes when the new sets among them are seeded or refused. */
    Future<Void> update(Map<Path, Metainfo> seeded) {
        if (!seeded.equals(files)) {
            files = Map.copyOf(seeded);
            complete = completeSets();
            begun.retainAll(complete);
        }
        joined.forEach((set, known) -> {
            if (complete.contains(set)) {
                offer(set, known.metainfo()); // The catalog drops it after a failed read.
            } else {
                withdraw(set, known.metainfo().piecesRoot());
            }
        });
        return Future.join(complete.stream().filter(begun::add).map(this::join).toList())
                .otherwiseEmpty()
                .mapEmpty();
    }

    /** Reads blocks of a joined file, or else of a file in the store. It runs on a worker. */
    void read(Hash256 piecesRoot, long firstBlock, int blockCount, ByteBuffer target) throws IOException {
        for (Joined known : joined.values()) {
            if (known.metainfo().piecesRoot().equals(piecesRoot)) {
                known.file().read(firstBlock * Pieces.BLOCK_SIZE, blockCount * Pieces.BLOCK_SIZE, target);
                return;
            }
        }
        store.pieces().read(piecesRoot, firstBlock, blockCount, target);
    }

    private Set<PartSet> completeSets() {
        var sets = new HashSet<PartSet>();
        var seen = new HashSet<Path>();
        for (Path file : files.keySet()) {
            String name = String.valueOf(file.getFileName());
            String joinedName = SplitSet.joinedName(name);
            if (joinedName == null || seen.contains(file)) {
                continue;
            }
            List<Path> parts =
                    SplitSet.fileNames(name).stream().map(file::resolveSibling).toList();
            seen.addAll(parts);
            Path whole = file.resolveSibling(joinedName);
            List<Hash256> here = parts.stream()
                    .map(files::get)
                    .filter(Objects::nonNull)
                    .map(Metainfo::piecesRoot)
                    .toList();
            if (files.containsKey(whole)) {
                LOG.info("{} exists, so the parts of that name are not joined", whole);
            } else if (here.size() < parts.size()) {
                LOG.info("{} is not seeded yet: {} of its {} parts are here", whole, here.size(), parts.size());
            } else {
                sets.add(new PartSet(whole, here));
            }
        }
        return sets;
    }

    private Future<Joined> join(PartSet set) {
        LOG.info("reading the {} parts of {} as one file", set.parts().size(), set.path());
        return vertx.executeBlocking(
                        () -> {
                            var file = new SplitGgufView(store, set.parts());
                            return new Joined(
                                    file,
                                    file.metainfo(String.valueOf(set.path().getFileName())));
                        },
                        false)
                .onSuccess(made -> {
                    if (complete.contains(set)) {
                        joined.put(set, made);
                        offer(set, made.metainfo());
                    }
                })
                .onFailure(failure -> {
                    LOG.warn("the parts of {} are not seeded as one model: {}", set.path(), failure.getMessage());
                    if (failure instanceof IOException) {
                        vertx.setTimer(RETRY_MILLIS, _ -> begun.remove(set));
                    }
                });
    }

    private void offer(PartSet set, Metainfo metainfo) {
        SeededFile known = catalog.at(metainfo.piecesRoot());
        if (known == null || !known.names.contains(metainfo)) {
            catalog.add(new StoredFile(
                    set.path(), metainfo, Bitfield.all(metainfo.pieces().count())));
        }
    }

    private void withdraw(PartSet set, Hash256 piecesRoot) {
        joined.remove(set);
        catalog.forget(piecesRoot);
        catalog.lookUp(piecesRoot); // The store may hold the same bytes, or some of them, as a real file.
    }
}
