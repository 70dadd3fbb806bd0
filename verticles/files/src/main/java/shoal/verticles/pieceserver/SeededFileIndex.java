package shoal.verticles.pieceserver;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.core.eventbus.ReplyFailure;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.PeerKey;
import shoal.core.swarm.SuperSeeding;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/**
 * The index of what this process serves: complete files and the verified pieces of partial ones, by pieces root and
 * info-hash. It announces them in the DHT, and runs on the verticle's context.
 */
final class SeededFileIndex {
    private static final Logger LOG = LoggerFactory.getLogger(SeededFileIndex.class);
    private static final Pattern PRIMARY = Pattern.compile("shard-(\\d{1,5})\\.gguf");
    private static final long REGISTER_AGAIN_MILLIS = 1_000;
    private static final int MAX_REGISTER_ATTEMPTS = 60;

    private final Vertx vertx;
    private final ModelFileStore store;
    private final CommandBus bus;
    private final Profile profile;
    private final Map<Hash256, SeededFile> seeded = new HashMap<>();

    SeededFileIndex(Vertx vertx, ModelFileStore store, CommandBus bus, Profile profile) {
        this.vertx = vertx;
        this.store = store;
        this.bus = bus;
        this.profile = profile;
    }

    /** Adds and announces the files that were here before the process started. */
    void addAtStart(List<StoredFile> found) {
        found.stream().filter(file -> !file.metainfo().isProvisional()).forEach(this::take);
        seeded.values().stream().filter(file -> !file.isWhole()).forEach(file -> register(file.metainfo));
        List<Metainfo> whole = wholeFiles().toList();
        int primary = 0;
        int last = -1;
        for (Metainfo file : whole) {
            Matcher name = PRIMARY.matcher(file.name());
            if (name.matches()) {
                primary++;
                last = Math.max(last, Integer.parseInt(name.group(1)));
            }
            tellSeeded(file);
        }
        Integer total = profile.shard().total();
        int expected = total == null ? last + 1 : total;
        if (primary > 0) {
            LOG.info("[TORRENT] Primary shards (0-{}): {}/{} seeded", expected - 1, primary, expected);
        }
        LOG.info("[TORRENT] Total files available for seeding: {}", whole.size());
        if (whole.isEmpty()) {
            return;
        }
        LOG.info("[TORRENT] Registering {} torrent file(s) in DHT for auto-propagation...", whole.size());
        Future.all(whole.stream().map(this::register).toList())
                .onSuccess(_ -> LOG.info("[TORRENT] ✓ All torrent files registered in DHT - auto-propagation enabled"));
    }

    /** Each under all its names, by name. A damaged file stays listed, since others may have the pieces that it has lost. */
    private Stream<Metainfo> wholeFiles() {
        return seeded.values().stream()
                .flatMap(file -> file.names.stream())
                .filter(name -> !StoredFile.isLoan(name.name()))
                .sorted(Comparator.comparing(Metainfo::name));
    }

    private static void tellSeeded(Metainfo file) {
        String name = file.name();
        String kind = PRIMARY.matcher(name).matches() ? "primary shard" : "file";
        LOG.info("[TORRENT] ✓ Seeding {}: {} (hash: {})", kind, name, file.infoHash());
    }

    /** Records a stored file, and returns whether that added a complete file or a new name for one. */
    private boolean take(StoredFile file) {
        SeededFile known = seeded.get(file.piecesRoot());
        boolean wasWhole = known != null && known.isWhole();
        boolean isKnown = known != null
                && wasWhole
                && !known.names.isEmpty() // A fetched file has all its pieces before it has a name.
                && known.isCalled(file.metainfo().infoHash().hash());
        SeededFile now = new SeededFile(file.metainfo());
        if (file.isWhole()) {
            now.names.add(file.metainfo());
        }
        if (known == null && file.isWhole()) {
            now.firstCopies = new SuperSeeding(file.metainfo().pieces().count());
        } else if (known != null) {
            now.firstCopies = known.firstCopies;
            now.verified.or(known.verified);
            now.followers.addAll(known.followers);
            now.names.addAll(known.names);
        }
        seeded.put(file.piecesRoot(), now);
        for (int piece = file.verified().nextSet(0);
                piece >= 0;
                piece = file.verified().nextSet(piece + 1)) {
            now.add(piece);
        }
        return now.isWhole() && !isKnown;
    }

    /** Records a stored file, and announces it in the DHT if it is new. */
    void add(StoredFile file) {
        if (file.metainfo().isProvisional()) {
            return; // Shoal's peers could not verify it.
        }
        boolean first = !seeded.containsKey(file.piecesRoot());
        boolean isNew = take(file);
        if (file.isLoan()) {
            return;
        }
        Metainfo named = file.metainfo();
        if (isNew) {
            tellSeeded(named);
            bus.tell(BusAddresses.FILE_SEEDED, described(named));
        }
        if (isNew || first) {
            register(named);
        }
    }

    /** Announces a file in the DHT, and retries for a while if no DHT runs yet. Seeding does not depend on it. */
    private Future<?> register(Metainfo file) {
        String role = profile.role();
        byte[] payload = (role == null ? "" : role).getBytes(StandardCharsets.UTF_8);
        return announce(new DhtMessage.Announce(file.piecesRoot(), payload), 1)
                .onSuccess(_ -> {
                    SeededFile now = seeded.get(file.piecesRoot());
                    if (now != null && now.isWhole()) {
                        LOG.info(
                                "[TORRENT] ✓ Registered torrent file in DHT: {} (hash: {})",
                                file.name(),
                                file.infoHash());
                    }
                })
                .onFailure(failure -> LOG.debug("{} is not in the DHT: {}", file.name(), failure.toString()));
    }

    private Future<Integer> announce(DhtMessage.Announce announce, int attempt) {
        return bus.ask(BusAddresses.ANNOUNCE, announce).recover(failure -> {
            boolean nobody = failure instanceof ReplyException reply && reply.failureType() == ReplyFailure.NO_HANDLERS;
            if (!nobody || attempt >= MAX_REGISTER_ATTEMPTS) {
                return Future.failedFuture(failure);
            }
            return vertx.timer(REGISTER_AGAIN_MILLIS, TimeUnit.MILLISECONDS)
                    .compose(_ -> announce(announce, attempt + 1));
        });
    }

    /**
     * Forgets a file without notifying its followers. Their next request shows whether it is back, since only its time
     * may have changed.
     */
    void forget(Hash256 root) {
        SeededFile gone = seeded.remove(root);
        if (gone != null) {
            if (!gone.isLoan()) {
                bus.tell(BusAddresses.WITHDRAW, new DhtMessage.Withdraw(root));
                gone.names.forEach(this::tellGone);
            }
            Set.copyOf(gone.followers).forEach(UploadSession::leave);
        }
    }

    /** The content is here under these names alone, or not at all. */
    void keepNames(Hash256 root, List<Metainfo> names) {
        SeededFile file = seeded.get(root);
        if (names.isEmpty()) {
            forget(root);
        } else if (file != null) {
            Set.copyOf(file.names).stream()
                    .filter(name -> !names.contains(name))
                    .forEach(gone -> {
                        file.names.remove(gone);
                        tellGone(gone);
                    });
        }
    }

    private void tellGone(Metainfo file) {
        LOG.info("[TORRENT] no longer seeding {}: the file is gone or changed", file.name());
        bus.tell(BusAddresses.FILE_GONE, described(file));
    }

    private static TransferMessage.FileStored described(Metainfo file) {
        return new TransferMessage.FileStored(file.piecesRoot(), file.infoHash().hash(), file.name(), file.length());
    }

    /** Forgets an unreadable file if the store has forgotten it. */
    void recheck(Hash256 root) {
        vertx.executeBlocking(() -> store.find(root).isEmpty(), false).onSuccess(gone -> {
            if (gone) {
                forget(root);
            }
        });
    }

    /** Stops offering the pieces that a file has lost. Its followers ask again, and learn what is left. */
    void damaged(Hash256 root) {
        vertx.executeBlocking(() -> store.find(root), false).onSuccess(found -> {
            SeededFile file = seeded.get(root);
            if (file != null && found.isPresent()) {
                file.verified.and(found.get().verified().toBitSet());
                file.firstCopies = null;
                Set.copyOf(file.followers).forEach(UploadSession::leave);
            }
        });
    }

    void verified(TransferMessage.PiecesVerified news) {
        SeededFile file = seeded.get(news.piecesRoot());
        if (file == null) {
            lookUp(news.piecesRoot());
            return;
        }
        int end = Math.min(
                news.firstPiece() + news.pieceCount(), file.metainfo.pieces().count());
        for (int piece = Math.max(0, news.firstPiece()); piece < end; piece++) {
            file.add(piece);
        }
    }

    /** Looks up a pieces root or info-hash in the store, and records the result. */
    Future<@Nullable SeededFile> lookUp(Hash256 hash) {
        return vertx.executeBlocking(() -> store.find(hash).or(() -> store.find(new InfoHash(hash))), false)
                .map(found -> {
                    found.ifPresent(this::add);
                    return found.map(file -> seeded.get(file.piecesRoot())).orElse(null);
                });
    }

    /** What is asked for by pieces root, by info-hash, or by the v2 info-hash of its hybrid torrent; null if it is not here. */
    Future<PieceFrame.@Nullable Metadata> metadata(Hash256 hash) {
        SeededFile taken = known(hash);
        return (taken != null ? Future.<@Nullable SeededFile>succeededFuture(taken) : lookUp(hash))
                .compose(file -> file != null
                        ? Future.succeededFuture(file.metadata(hash))
                        : vertx.executeBlocking(
                                () -> store.torrents()
                                        .findHybrid(hash)
                                        .map(SeededFile::frameOf)
                                        .orElse(null),
                                false));
    }

    /** Returns the recorded file with this pieces root or info-hash, if any. */
    @Nullable SeededFile known(Hash256 hash) {
        SeededFile file = seeded.get(hash);
        return file != null
                ? file
                : seeded.values().stream()
                        .filter(other -> other.isCalled(hash))
                        .findFirst()
                        .orElse(null);
    }

    /** By pieces root. */
    @Nullable SeededFile at(Hash256 root) {
        return seeded.get(root);
    }

    /** Removes a requester that has disconnected, so that no peer is redirected to it. */
    void left(PeerKey requester) {
        seeded.values().forEach(file -> {
            if (file.firstCopies != null) {
                file.firstCopies.left(requester);
            }
        });
    }

    void unfollow(UploadSession session) {
        seeded.values().forEach(file -> file.followers.remove(session));
    }

    /** The whole files, by name. */
    PieceFrame.FileList fileList() {
        return new PieceFrame.FileList(wholeFiles()
                .limit(PieceFrame.FileList.MAX_FILES)
                .map(file -> new FileEntry(file.infoHash().hash(), file.piecesRoot(), file.name(), file.length()))
                .toList());
    }
}
