package shoal.verticles.holders;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ExpertFrame;
import shoal.core.holders.RangeProof;
import shoal.engine.model.ModelFile;
import shoal.verticles.experts.HeldStage;
import shoal.verticles.experts.HolderClient;
import shoal.verticles.experts.HolderSource;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PooledBuffer;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** What this process has of one file's experts, and the peers that follow that. */
final class OfferedExperts {
    final Hash256 root;

    /** On the verticle's context. */
    final Map<FrameStream, Follower> followers = new HashMap<>();

    boolean refreshing;
    private final ModelFileStore store;
    private final Supplier<List<HeldStage>> stages;
    private volatile @Nullable Held held;

    /** @param told what it has heard last */
    record Follower(int pieceLength, ExpertFrame.@Nullable ExpertsHeld told) {}

    record Held(Metainfo file, ExpertRegistry registry, int pieces, BitSet onDisk, BitSet inMemory) {}

    /** @param bytes the caller releases them */
    record Packed(PooledBuffer bytes, boolean fromMemory) {}

    OfferedExperts(Hash256 root, ModelFileStore store, Supplier<List<HeldStage>> stages) {
        this.root = root;
        this.store = store;
        this.stages = stages;
    }

    /** Null while the store has no header of it. */
    @Nullable Held held() {
        return held;
    }

    List<HeldStage> stages() {
        return stages.get().stream()
                .filter(stage -> stage.piecesRoot().equals(root))
                .toList();
    }

    /** It blocks. */
    void refresh() throws IOException {
        StoredFile file = store.find(root).orElse(null);
        Held before = held;
        ExpertRegistry registry = file == null ? null : before != null ? before.registry() : registry(file);
        if (file == null || registry == null) {
            held = null;
            return;
        }
        var inMemory = new BitSet();
        stages().forEach(stage -> stage.inMemory().forEach(id -> inMemory.set(registry.indexOf(id))));
        int pieces = file.verified().count();
        held = new Held(
                file.metainfo(),
                registry,
                pieces,
                before != null && before.pieces() == pieces ? before.onDisk() : onDisk(file, registry),
                inMemory);
    }

    private static BitSet onDisk(StoredFile file, ExpertRegistry registry) {
        var onDisk = new BitSet();
        for (ExpertId id : registry.all()) {
            onDisk.set(
                    registry.indexOf(id),
                    registry.ranges(id).stream().allMatch(range -> file.holds(range.offset(), range.size())));
        }
        return onDisk;
    }

    private static @Nullable ExpertRegistry registry(StoredFile file) throws IOException {
        try (ModelFile model = ModelFile.openSparse(file.path(), file::holds)) {
            ExpertRegistry registry = ExpertRegistry.of(model.header());
            return registry.count() > Byte.SIZE * ExpertFrame.ExpertsHeld.MAX_BITS_BYTES
                    ? ExpertRegistry.NONE
                    : registry;
        } catch (MalformedException noHeaderYet) {
            return null;
        }
    }

    /** Copies an expert with its margins, from memory if it can. It blocks. @throws IOException if it is not here */
    Packed pack(Held known, ExpertId id, int bytes) throws IOException {
        RangeProof.Blocks blocks = (first, count, into) -> store.pieces().read(root, first, count, into);
        PooledBuffer lease = PooledBuffer.of(bytes);
        try {
            ByteBuffer into = lease.bytes();
            boolean isMapped = false;
            for (HeldStage stage : stages()) {
                HolderSource source = stage.source();
                if (source != null && source.writeResident(id, blocks, into)) {
                    return new Packed(lease, true);
                }
                isMapped |= stage.cache() == null && stage.registry().contains(id);
            }
            for (RangeProof proof : HolderClient.proofs(known.file(), known.registry(), id)) {
                proof.write(blocks, store.hasher(), into);
            }
            return new Packed(lease, isMapped);
        } catch (IOException | RuntimeException failure) {
            lease.release();
            throw failure;
        }
    }
}
