package shoal.verticles.store;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.identity.Identity;

/** Writes the files that the stores of all versions have. It uses only classes that the jar of commit 4bd239e has too. */
record SampleStore(String name, int fill) {
    static final int PIECE = 65_536;
    static final SampleStore WHOLE = new SampleStore("whole.bin", 10);
    static final SampleStore PINNED = new SampleStore("pinned.bin", 20);

    /** Pieces 0 and 2 of its three are there. */
    static final SampleStore PARTIAL = new SampleStore("partial.bin", 30);

    /** Each piece repeats one byte, so that a store packs into a few kilobytes. */
    byte[] bytes() {
        byte[] bytes = new byte[2 * PIECE + 100];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) (fill + i / PIECE);
        }
        return bytes;
    }

    Metainfo metainfo() {
        byte[] bytes = bytes();
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        return Metainfo.of(name, tree.finish());
    }

    void fetch(ModelFileStore store, int... pieces) throws IOException {
        byte[] bytes = bytes();
        store.begin(metainfo());
        for (int piece : pieces) {
            int size = Math.min(PIECE, bytes.length - piece * PIECE);
            store.pieces().write(metainfo().piecesRoot(), piece, ByteBuffer.wrap(bytes, piece * PIECE, size));
        }
    }

    /** @param profile the node's profile that this version ships */
    static void write(Path root, Path profile) throws IOException {
        try (ModelFileStore store = ModelFileStore.open(root, BlockHasher.plain())) {
            for (SampleStore file : new SampleStore[] {WHOLE, PINNED}) {
                file.fetch(store, 0, 1, 2);
                store.finish(file.metainfo().piecesRoot());
            }
            PARTIAL.fetch(store, 0, 2);
        }
        OfflineStoreListing catalog = OfflineStoreListing.open(root, root.resolve("shards"));
        catalog.pin(catalog.find(PINNED.name()), true);
        Files.writeString(
                root.resolve("expected-id"),
                Identity.loadOrCreate(root.resolve("identity.pem")).nodeId().toHex());
        Files.copy(profile, root.resolve("node.json"));
    }
}
