package shoal.codec.metainfo;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;

/**
 * A v2 torrent of one file (BEP 52) with a verified piece layer, which is all that is needed to fetch the file and
 * verify each piece. {@link #piecesRoot} identifies the content, while the info-hash also covers the name and the piece
 * length. Instances are immutable.
 */
public final class Metainfo {
    /** Bytes of an info dictionary; a hybrid's carries SHA-1 hashes, ours about 200. */
    public static final int MAX_INFO_BYTES = 2 << 20;

    public static final int MAX_NAME_BYTES = 255;

    private static final String FILE_OFFSET = "file offset";

    private final String name;
    private final Pieces pieces;
    private final Hash256 piecesRoot;
    private final byte[] pieceLayer;
    private final byte[] infoBytes;
    private final InfoHash infoHash;
    private final @Nullable Provisional provisional;

    /**
     * The whole pieces of a v1 torrent that cover a file, used when no v2 tree is available. Until the file is complete
     * and hashed, its pieces root is a placeholder that no peer knows.
     *
     * @param offset where the file begins in the first of these pieces
     * @param expected the pieces root or v2-only info-hash that the file must turn out to have, or null if none is
     *     known
     * @param sha1s 20 bytes per piece; read only
     */
    public record Provisional(
            long offset, long length, @Nullable Hash256 expected, byte[] sha1s) {
        public boolean isPiece(int piece, ByteBuffer data) {
            MessageDigest digest = Hash160.sha1Digest();
            digest.update(data.duplicate());
            return Hash160.of(digest.digest(), 0).equals(Hash160.of(sha1s, piece * Hash160.SIZE_BYTES));
        }

        /** Returns whether the completed file is the expected one. */
        public boolean allows(Metainfo file) {
            return expected == null || expected.equals(file.piecesRoot) || expected.equals(file.infoHash.hash());
        }
    }

    private Metainfo(
            String name,
            Pieces pieces,
            Hash256 piecesRoot,
            byte[] pieceLayer,
            byte[] infoBytes,
            @Nullable Provisional provisional) {
        this.provisional = provisional;
        this.name = name;
        this.pieces = pieces;
        this.piecesRoot = piecesRoot;
        this.pieceLayer = pieceLayer;
        this.infoBytes = infoBytes;
        infoHash = InfoHash.ofInfo(infoBytes);
    }

    /**
     * Describes a file that was hashed here.
     *
     * @throws MalformedException if the name is no {@link #checkName file name}
     */
    public static Metainfo of(String name, MerkleTree.Result tree) {
        checkName(name);
        Bencode.Dict file = Bencode.Dict.of(Map.of(
                "length",
                new Bencode.Int(tree.pieces().length()),
                "pieces root",
                Bencode.Bytes.of(tree.piecesRoot().toBytes())));
        Bencode.Bytes bytes = Bencode.Bytes.ofText(name);
        Bencode.Dict info = Bencode.Dict.of(Map.of(
                "file tree",
                Bencode.Dict.of(Map.of(bytes.latin1(), Bencode.Dict.of(Map.of("", file)))),
                "meta version",
                new Bencode.Int(2),
                "name",
                bytes,
                "piece length",
                new Bencode.Int(tree.pieces().pieceLength())));
        return new Metainfo(name, tree.pieces(), tree.piecesRoot(), tree.pieceLayer(), info.encode(), null);
    }

    /**
     * Describes one file of a v1 or hybrid torrent, by its SHA-1 hashes.
     *
     * @throws MalformedException if the name is no {@link #checkName file name}
     */
    public static Metainfo provisional(TorrentInfo torrent, TorrentInfo.File file, @Nullable Hash256 expected) {
        Pieces all = torrent.pieces();
        int first = (int) (file.offset() / all.pieceLength());
        int last = (int) ((file.end() - 1) / all.pieceLength());
        return ofProvisional(Bencode.Dict.of(Map.of(
                "name",
                Bencode.Bytes.ofText(file.name()),
                "length",
                new Bencode.Int(all.offsetOf(last) + all.sizeOf(last) - all.offsetOf(first)),
                "piece length",
                new Bencode.Int(all.pieceLength()),
                "pieces",
                Bencode.Bytes.of(torrent.sha1s(first, last - first + 1)),
                FILE_OFFSET,
                new Bencode.Int(file.offset() - all.offsetOf(first)),
                "file length",
                new Bencode.Int(file.length()),
                "expected",
                Bencode.Bytes.of(expected == null ? new byte[0] : expected.toBytes()))));
    }

    private static Metainfo ofProvisional(Bencode.Dict info) {
        byte[] bytes = info.encode();
        TorrentInfo span = TorrentInfo.parse(bytes);
        long offset = info.requiredInt(FILE_OFFSET, 0, span.pieces().length() - 1);
        byte[] expected = info.requiredBytes("expected").toBytes();
        var provisional = new Provisional(
                offset,
                info.requiredInt("file length", 1, span.pieces().length() - offset),
                expected.length == Hash256.SIZE_BYTES ? Hash256.of(expected) : null,
                info.requiredBytes("pieces").toBytes());
        return new Metainfo(
                checkName(span.name()), span.pieces(), Hash256.sha256(bytes), new byte[0], bytes, provisional);
    }

    /** Reads what {@link #toTorrent} wrote into a store, which may be provisional. @throws MalformedException if it is torn */
    public static Metainfo parseStored(byte[] torrent) {
        return Bencode.parse(torrent) instanceof Bencode.Dict top
                        && top.get("info") instanceof Bencode.Dict info
                        && info.get("meta version") == null
                        && info.get(FILE_OFFSET) != null
                ? ofProvisional(info)
                : parse(torrent);
    }

    /** Null for a file with a v2 tree. */
    public @Nullable Provisional provisional() {
        return provisional;
    }

    public boolean isProvisional() {
        return provisional != null;
    }

    /** The same file with Shoal's own info dictionary, which has version 2 alone. */
    public Metainfo plain() {
        return of(name, new MerkleTree.Result(pieces, piecesRoot, pieceLayer));
    }

    /**
     * Returns the same content under another name, and so with another info-hash.
     *
     * @throws MalformedException if it is no {@link #checkName file name}
     */
    public Metainfo named(String other) {
        return other.equals(name) || isProvisional()
                ? this
                : of(other, new MerkleTree.Result(pieces, piecesRoot, pieceLayer));
    }

    /**
     * Parses an untrusted info dictionary and piece layer. The caller compares {@link #infoHash} or {@link #piecesRoot}
     * with the one that was asked for.
     *
     * @param pieceLayer empty for a file of one piece
     * @throws MalformedException if they are no torrent of one file, or the layer does not hash to the root
     */
    public static Metainfo ofInfo(byte[] infoBytes, byte[] pieceLayer) {
        return ofInfo(infoBytes, pieceLayer, BlockHasher.plain());
    }

    /**
     * As {@link #ofInfo(byte[], byte[])}.
     *
     * @param hasher computes the tree over the layer
     */
    public static Metainfo ofInfo(byte[] infoBytes, byte[] pieceLayer, BlockHasher hasher) {
        if (infoBytes.length > MAX_INFO_BYTES) {
            throw new MalformedException("info has " + infoBytes.length + " bytes, allowed 1.." + MAX_INFO_BYTES);
        }
        Metainfo metainfo = of(Torrent.ofInfo(infoBytes, pieceLayer, hasher));
        if (metainfo.pieceLayer.length != pieceLayer.length) {
            throw new MalformedException("the piece layer has " + pieceLayer.length + " bytes, expected 0");
        }
        return metainfo;
    }

    /**
     * Reads a .torrent file.
     *
     * @throws MalformedException if it is malformed, or does not have exactly one file
     */
    public static Metainfo parse(byte[] torrent) {
        return of(Torrent.parse(torrent));
    }

    private static Metainfo of(Torrent torrent) {
        if (torrent.files().files().size() != 1) {
            throw new MalformedException(
                    "torrent has " + torrent.files().files().size() + " files, Shoal shares one file per torrent");
        }
        FileTree.Entry file = torrent.files().files().getFirst();
        Hash256 root = file.piecesRoot();
        if (root == null) {
            throw new MalformedException("the torrent's file is empty");
        }
        String name = new Bencode.Bytes(file.path().getLast()).text();
        if (name == null) {
            throw new MalformedException("the file's name is not UTF-8");
        }
        checkName(name);
        byte[] layer = Objects.requireNonNullElse(torrent.pieceLayers().get(root), new byte[0]);
        return new Metainfo(
                name, new Pieces(file.length(), torrent.pieceLength()), root, layer, torrent.infoBytes(), null);
    }

    /**
     * Rejects anything but a plain file name: empty, more than 255 bytes, {@code .}, {@code ..}, or with a slash, a
     * backslash, a colon or a control character.
     *
     * @throws MalformedException with the name
     */
    public static String checkName(String name) {
        int size = name.getBytes(StandardCharsets.UTF_8).length;
        if (size < 1 || size > MAX_NAME_BYTES) {
            throw new MalformedException("file name has " + size + " bytes, allowed 1.." + MAX_NAME_BYTES);
        }
        boolean strange = name.codePoints().anyMatch(c -> c < ' ' || c == 0x7f || c == '/' || c == '\\' || c == ':');
        if (strange || name.equals(".") || name.equals("..")) {
            throw new MalformedException(
                    "'" + name + "' is no file name; slashes, colons and control characters are not allowed");
        }
        return name;
    }

    /** Whether {@link #checkName} takes it. */
    public static boolean isName(String name) {
        try {
            return !checkName(name).isEmpty();
        } catch (MalformedException noName) {
            return false;
        }
    }

    /** The file's name: 1..255 bytes of UTF-8, without separators. */
    public String name() {
        return name;
    }

    /** The file's length in bytes. */
    public long length() {
        return pieces.length();
    }

    public int pieceLength() {
        return pieces.pieceLength();
    }

    public Pieces pieces() {
        return pieces;
    }

    public Hash256 piecesRoot() {
        return piecesRoot;
    }

    /** 32 bytes a piece, empty for a file of one piece. A copy. */
    public byte[] pieceLayer() {
        return pieceLayer.clone();
    }

    /** The bencoded info dictionary. A copy. */
    public byte[] infoBytes() {
        return infoBytes.clone();
    }

    public InfoHash infoHash() {
        return infoHash;
    }

    /** What the leaves of a piece must hash to. @throws IllegalArgumentException if there is no such piece */
    public Hash256 pieceHash(int piece) {
        pieces.offsetOf(piece);
        return pieces.hasLayer() ? Hash256.of(pieceLayer, Hash256.SIZE_BYTES * piece) : piecesRoot;
    }

    /** Whether these leaves, 32 bytes for each of the piece's blocks, are the right ones. */
    public boolean isPiece(int piece, byte[] leafHashes) {
        return leafHashes.length == Hash256.SIZE_BYTES * pieces.blockCountOf(piece)
                && MerkleTree.pieceRoot(pieces, piece, leafHashes).equals(pieceHash(piece));
    }

    /**
     * Verifies several pieces, and returns the indexes into pieceNumbers of the correct ones.
     *
     * @param leafHashes 32 bytes for each block, piece after piece; they are overwritten
     * @param hasher computes the trees of all whole pieces together
     */
    public BitSet arePieces(int[] pieceNumbers, byte[] leafHashes, BlockHasher hasher) {
        var right = new BitSet();
        int wholeSize = Hash256.SIZE_BYTES * pieces.blocksPerPiece();
        var whole = new byte[pieceNumbers.length * wholeSize];
        var wholeIndex = new int[pieceNumbers.length];
        int count = 0;
        int at = 0;
        for (int i = 0; i < pieceNumbers.length; i++) {
            int size = Hash256.SIZE_BYTES * pieces.blockCountOf(pieceNumbers[i]);
            if (size == wholeSize && pieces.hasLayer()) {
                System.arraycopy(leafHashes, at, whole, count * wholeSize, size);
                wholeIndex[count++] = i;
            } else {
                right.set(i, isPiece(pieceNumbers[i], Arrays.copyOfRange(leafHashes, at, at + size)));
            }
            at += size;
        }
        MerkleTree.reducePieces(pieces, whole, count, hasher);
        for (int j = 0; j < count; j++) {
            Hash256 root = Hash256.of(whole, j * Hash256.SIZE_BYTES);
            right.set(wholeIndex[j], root.equals(pieceHash(pieceNumbers[wholeIndex[j]])));
        }
        return right;
    }

    /** The bytes of a .torrent file. */
    public byte[] toTorrent() {
        Map<String, Bencode> layers = pieceLayer.length > 0
                ? Map.of(Bencode.Bytes.of(piecesRoot.toBytes()).latin1(), Bencode.Bytes.of(pieceLayer))
                : Map.of();
        return Bencode.Dict.of(Map.of("info", Bencode.parse(infoBytes), "piece layers", Bencode.Dict.of(layers)))
                .encode();
    }

    public MagnetLink magnetLink() {
        return new MagnetLink(infoHash, name, List.of());
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Metainfo metainfo
                && Arrays.equals(infoBytes, metainfo.infoBytes)
                && Arrays.equals(pieceLayer, metainfo.pieceLayer);
    }

    @Override
    public int hashCode() {
        return infoHash.hashCode();
    }

    @Override
    public String toString() {
        return name + " (" + pieces.length() + " bytes, " + infoHash.hash().toShortHex() + ")";
    }
}
