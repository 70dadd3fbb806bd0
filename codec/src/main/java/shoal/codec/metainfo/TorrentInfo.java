package shoal.codec.metainfo;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;

/**
 * The info dictionary of any torrent: version 1 (BEP 3), version 2 or hybrid (BEP 52), with any number of files. The
 * files lie consecutively in one space of pieces. Instances are immutable.
 */
public final class TorrentInfo {
    /** The piece length of 128 KiB gives a torrent of 50 GB this much. */
    public static final int MAX_BYTES = 8 << 20;

    /** A downloader keeps whole pieces in memory until they are verified. */
    public static final int MAX_V1_PIECE_LENGTH = 1 << 27;

    /**
     * One file. Padding (BEP 47) is not listed: it is the gap between two files, and reads as zeros.
     *
     * @param index in the torrent's own list, which a magnet link's {@code so=} refers to
     * @param path below the torrent's folder, with slashes; it is untrusted text and must not be used as a local path
     * @param offset in the space of pieces
     * @param root null in a v1 torrent, and for an empty file
     */
    public record File(
            int index,
            String path,
            long offset,
            long length,
            @Nullable Hash256 root) {
        /** What it is called on this machine: neither hidden, nor with a colon, which Windows does not allow. */
        public String name() {
            return path.substring(path.lastIndexOf('/') + 1).replaceAll("^\\.|:", "_");
        }

        /** Whether the hash is its pieces root, or the info-hash of the v2 torrent that Shoal makes of it. False without a root. */
        public boolean isKnownAs(Hash256 hash) {
            return root != null
                    && (hash.equals(root)
                            || Metainfo.of(name(), new MerkleTree.Result(Pieces.of(length), root, new byte[0]))
                                    .infoHash()
                                    .hash()
                                    .equals(hash));
        }

        public long end() {
            return offset + length;
        }
    }

    private final byte[] bytes;
    private final String name;
    private final boolean isFolder;
    private final boolean isPrivate;
    private final Pieces pieces;
    private final List<File> files;

    private final @Nullable Hash160 v1Hash;
    private final @Nullable InfoHash v2Hash;

    private TorrentInfo(byte[] bytes, Bencode.Dict info) {
        this.bytes = bytes;
        boolean hasV2 = info.get("meta version") != null;
        boolean hasV1 = !hasV2 || info.get("pieces") != null || info.get("files") != null || info.get("length") != null;
        int pieceLength = (int) info.requiredInt(
                "piece length", Pieces.BLOCK_SIZE, hasV2 ? Pieces.MAX_PIECE_LENGTH : MAX_V1_PIECE_LENGTH);
        if (hasV2 && Integer.bitCount(pieceLength) != 1) {
            throw new MalformedException("'piece length' is " + pieceLength + ", allowed are powers of two");
        }
        name = Torrent.displayName(
                info.get("name.utf-8") instanceof Bencode.Bytes utf8 ? utf8 : info.requiredBytes("name"));
        isPrivate = info.get("private") instanceof Bencode.Int(long flag) && flag == 1;
        var listed = new ArrayList<File>();
        long length;
        if (hasV2) {
            info.requiredInt("meta version", 2, 2);
            FileTree tree = FileTree.parse(info.requiredDict("file tree"));
            isFolder =
                    tree.files().size() > 1 || tree.files().getFirst().path().size() > 1 || info.get("files") != null;
            if (hasV1) {
                Torrent.HybridCheck.check(info, info.requiredBytes("name").latin1(), pieceLength, tree);
                length = listV1(info, name, listed);
                for (int i = 0; i < listed.size(); i++) {
                    File file = listed.get(i);
                    listed.set(
                            i,
                            new File(
                                    file.index,
                                    file.path,
                                    file.offset,
                                    file.length,
                                    tree.files().get(i).piecesRoot()));
                }
            } else {
                length = listV2(tree, pieceLength, listed);
            }
        } else {
            isFolder = info.get("files") != null;
            length = listV1(info, name, listed);
        }
        files = List.copyOf(listed);
        try {
            pieces = new Pieces(length, pieceLength);
        } catch (IllegalArgumentException refused) {
            throw new MalformedException("the torrent's " + refused.getMessage(), refused);
        }
        int size = hasV1 ? info.requiredBytes("pieces").size() : 0;
        if (hasV1 && size != (long) Hash160.SIZE_BYTES * pieces.count()) {
            throw new MalformedException(
                    "'pieces' has " + size + " bytes, expected 20 for each of " + pieces.count() + " pieces");
        }
        v1Hash = hasV1 ? Hash160.sha1(bytes) : null;
        v2Hash = hasV2 ? InfoHash.ofInfo(bytes) : null;
    }

    /** @param bytes the dictionary as it stands in the torrent; they are not copied @throws MalformedException with what is wrong */
    public static TorrentInfo parse(byte[] bytes) {
        if (bytes.length > MAX_BYTES) {
            throw new MalformedException("info has " + bytes.length + " bytes, allowed 1.." + MAX_BYTES);
        }
        Bencode.Prefix read = Bencode.parsePrefix(bytes, 0);
        if (!(read.value() instanceof Bencode.Dict info) || read.end() != bytes.length) {
            throw new MalformedException("info is no dictionary");
        }
        if (info.get("meta version") != null) {
            Bencode.parse(bytes); // The order of a v2 torrent's keys is that of its files, so they must be sorted.
        }
        return new TorrentInfo(bytes, info);
    }

    /** The torrent of one file that today's clients take: v1 and v2 in one. @param sha1s 20 bytes for each of the file's pieces */
    public static TorrentInfo hybrid(Metainfo file, byte[] sha1s) {
        var entries = new TreeMap<>(((Bencode.Dict) Bencode.parse(file.plain().infoBytes())).entries());
        entries.putAll(v1Entries(file, sha1s));
        return parse(new Bencode.Dict(entries).encode());
    }

    /** The same file for programs that misread a hybrid. */
    public static TorrentInfo v1(Metainfo file, byte[] sha1s) {
        return parse(Bencode.Dict.of(v1Entries(file, sha1s)).encode());
    }

    public static TorrentInfo v2(Metainfo file) {
        return parse(file.plain().infoBytes());
    }

    private static Map<String, Bencode> v1Entries(Metainfo file, byte[] sha1s) {
        return Map.of(
                "length",
                new Bencode.Int(file.length()),
                "name",
                Bencode.Bytes.ofText(file.name()),
                "piece length",
                new Bencode.Int(file.pieceLength()),
                "pieces",
                Bencode.Bytes.of(sha1s));
    }

    /** Returns the length with padding. */
    private static long listV1(Bencode.Dict info, String name, List<File> files) {
        if (!(info.get("files") instanceof Bencode.Items(List<Bencode> entries))) {
            files.add(new File(0, name, 0, info.requiredInt("length", 0, Pieces.MAX_LENGTH), null));
            return files.getFirst().length;
        }
        if (entries.size() > FileTree.MAX_FILES) {
            throw new MalformedException("'files' has more than " + FileTree.MAX_FILES + " entries");
        }
        long offset = 0;
        for (int index = 0; index < entries.size(); index++) {
            if (!(entries.get(index) instanceof Bencode.Dict file)) {
                throw new MalformedException("'files' has an entry that is no dictionary");
            }
            long length = file.requiredInt("length", 0, Pieces.MAX_LENGTH);
            if (!(file.get("attr") instanceof Bencode.Bytes(String attributes) && attributes.indexOf('p') >= 0)) {
                files.add(new File(index, path(Torrent.HybridCheck.path(file)), offset, length, null));
            }
            offset += length;
        }
        return offset;
    }

    private static long listV2(FileTree tree, int pieceLength, List<File> files) {
        long end = 0;
        for (FileTree.Entry entry : tree.files()) {
            long offset = entry.length() == 0 ? end : Math.ceilDiv(end, pieceLength) * pieceLength;
            files.add(new File(files.size(), path(entry.path()), offset, entry.length(), entry.piecesRoot()));
            end = offset + entry.length();
        }
        return end;
    }

    private static String path(List<String> latin1Parts) {
        return latin1Parts.stream()
                .map(part -> Torrent.displayName(new Bencode.Bytes(part)))
                .collect(Collectors.joining("/"));
    }

    /** The bencoded dictionary, read only. */
    public ByteBuffer bytes() {
        return ByteBuffer.wrap(bytes).asReadOnlyBuffer();
    }

    public byte[] toBytes() {
        return bytes.clone();
    }

    /** Null for a torrent of version 2 alone. */
    public @Nullable Hash160 v1Hash() {
        return v1Hash;
    }

    /** Null for a torrent of version 1 alone. */
    public @Nullable InfoHash v2Hash() {
        return v2Hash;
    }

    /** The name of its one file or of its folder, without separators and control characters. */
    public String name() {
        return name;
    }

    public boolean isFolder() {
        return isFolder;
    }

    /** Whether its peers may come from its trackers alone (BEP 27). */
    public boolean isPrivate() {
        return isPrivate;
    }

    /** The whole space of pieces, with padding. */
    public Pieces pieces() {
        return pieces;
    }

    public List<File> files() {
        return files;
    }

    /** The SHA-1 hashes of neighbouring pieces. @throws MalformedException for a torrent without version 1 */
    public byte[] sha1s(int firstPiece, int count) {
        byte[] sha1s = ((Bencode.Dict) Bencode.parsePrefix(bytes, 0).value())
                .requiredBytes("pieces")
                .toBytes();
        Objects.checkFromIndexSize(firstPiece, count, sha1s.length / Hash160.SIZE_BYTES);
        return Arrays.copyOfRange(sha1s, firstPiece * Hash160.SIZE_BYTES, (firstPiece + count) * Hash160.SIZE_BYTES);
    }

    @Override
    public String toString() {
        return name;
    }
}
