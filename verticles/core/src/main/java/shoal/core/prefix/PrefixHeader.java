package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/**
 * The start of a prefix file, which fixes where everything else lies (docs/internals/FORMATS.md). The parts follow it in order.
 * Each has a CRC-32C for each of its blocks, and then these blocks: its pages, then its snapshots.
 *
 * @param snapshots the lengths, ascending, at which the file has the states that cannot be cut
 * @param tokens those of a published prefix, so that it can be checked; empty in all others
 * @param salt random in a file that is lent, so that its pieces root cannot be derived from a guessed prompt
 */
public record PrefixHeader(
        StateKind kind,
        LayerRange layers,
        PageHashes pages,
        List<Integer> snapshots,
        List<Part> parts,
        List<Integer> tokens,
        Hash256 salt) {
    /** The magic number, the size of the fields, and their checksum. */
    public static final int LEAD_BYTES = 16;

    public static final int MAX_SNAPSHOTS = 16;

    private static final long MAGIC = 0x53_48_4f_41_4c_50_46_31L; // SHOALPF1
    private static final int MAX_BYTES = 8 << 20;
    private static final int MAX_PARTS = 8192;
    private static final int NAME_DIGITS = 32;

    /** One part of a layer's state, with the bytes that it takes in each page and in each snapshot. */
    public record Part(int layer, long pageBytes, long snapshotBytes) {
        public Part {
            Bounds.requireRange("bytes of a page", pageBytes, 0, 1 << 24);
            Bounds.requireRange("bytes of a snapshot", snapshotBytes, 0, 1 << 30);
        }
    }

    public PrefixHeader {
        Bounds.requireRange("positions", pages.positions(), 1, PageHashes.MAX_POSITIONS);
        Bounds.requireRange("parts", parts.size(), 0, MAX_PARTS);
        Bounds.requireRange("snapshots", snapshots.size(), 0, MAX_SNAPSHOTS);
        int before = 0;
        for (int length : snapshots) {
            before = Bounds.requireRange("length of a snapshot", length, before + 1, pages.positions());
            Bounds.requireRange("positions beyond a snapshot's page", length % PageHashes.PAGE_POSITIONS, 0, 0);
        }
        int layer = layers.first();
        for (Part part : parts) {
            layer = Bounds.requireRange("layer of a part", part.layer(), layer, layers.last());
        }
        if (!tokens.isEmpty()) {
            Bounds.requireRange("tokens", tokens.size(), pages.positions(), pages.positions());
        }
        snapshots = List.copyOf(snapshots);
        parts = List.copyOf(parts);
        tokens = List.copyOf(tokens);
    }

    public int positions() {
        return pages.positions();
    }

    /** A hash of the model, the kernels' order, the cache type and the tokens, in hexadecimal. */
    public String name() {
        ByteWriter named = kind.write(new ByteWriter()).putHash(pages.hashes().getLast());
        return Hash256.sha256(named.asBuffer()).toHex().substring(0, NAME_DIGITS);
    }

    public boolean needsSnapshots() {
        return parts.stream().anyMatch(part -> part.snapshotBytes() > 0);
    }

    /**
     * The header of a file that continues others from this position on. It need not name the position, since each page's hash covers all
     * pages before it. Its snapshots count from its own start.
     */
    public PrefixHeader from(int position) {
        return new PrefixHeader(
                kind,
                layers,
                pages.from(position),
                snapshots.stream()
                        .filter(length -> length > position)
                        .map(length -> length - position)
                        .toList(),
                parts,
                List.of(),
                salt);
    }

    /** What the file has of a prompt; null if that is of no use. */
    public @Nullable Coverage coverage(PageHashes prompt) {
        int common = pages.common(prompt);
        List<Integer> within =
                snapshots.stream().filter(length -> length <= common).toList();
        if (!needsSnapshots()) {
            return common == 0 ? null : new Coverage(layers, common, List.of());
        }
        return within.isEmpty() ? null : new Coverage(layers, within.getLast(), within);
    }

    /** Where each part begins, counted from the end of the header. One more entry gives where the last one ends. */
    public long[] partOffsets() {
        var offsets = new long[parts.size() + 1];
        for (int i = 0; i < parts.size(); i++) {
            offsets[i + 1] = offsets[i] + blockOffset(i, blocks());
        }
        return offsets;
    }

    /** The blocks of each part: its pages, and then its snapshots. */
    public int blocks() {
        return pages.hashes().size() + snapshots.size();
    }

    /** The number of the block that holds a snapshot. @throws IllegalArgumentException if there is none at this length */
    public int blockOfSnapshot(int length) {
        return pages.hashes().size() + Bounds.requireRange("snapshot", snapshots.indexOf(length), 0, MAX_SNAPSHOTS);
    }

    /** Where a block begins, counted from the start of its part. */
    public long blockOffset(int part, int block) {
        int pageCount = Math.min(block, pages.hashes().size());
        return (long) Integer.BYTES * blocks()
                + pageCount * parts.get(part).pageBytes()
                + (block - pageCount) * parts.get(part).snapshotBytes();
    }

    public ByteBuffer toBytes() {
        ByteWriter out = PrefixFieldCodec.putLayers(kind.write(new ByteWriter()), layers);
        PrefixFieldCodec.putPages(out, pages);
        PrefixFieldCodec.putNumbers(out, snapshots);
        PrefixFieldCodec.putList(
                out,
                parts,
                part -> out.putVarint(part.layer()).putVarint(part.pageBytes()).putVarint(part.snapshotBytes()));
        PrefixFieldCodec.putNumbers(out, tokens);
        out.putHash(salt);
        return new ByteWriter()
                .putLong(MAGIC)
                .putInt(out.size())
                .putInt(checksum(out.asBuffer()))
                .putBytes(out.asBuffer())
                .asBuffer();
    }

    /**
     * Returns the size of the whole header from its first {@link #LEAD_BYTES}.
     *
     * @throws MalformedException if they begin no prefix file
     */
    public static int sizeOf(ByteBuffer lead) {
        var in = new ByteCursor(lead);
        if (in.readLong("magic number") != MAGIC) {
            throw new MalformedException("it does not begin like a prefix file");
        }
        int size = in.readInt("size of the header");
        if (size < 0 || size > MAX_BYTES) {
            throw new MalformedException("its header has " + size + " bytes, allowed 0.." + MAX_BYTES);
        }
        return LEAD_BYTES + size;
    }

    /**
     * @param bytes as many as {@link #sizeOf} returned.
     * @throws MalformedException if they are damaged
     */
    public static PrefixHeader read(ByteBuffer bytes) {
        var whole = new ByteCursor(bytes);
        whole.readSlice("magic number and size", LEAD_BYTES - Integer.BYTES);
        int told = whole.readInt("checksum");
        ByteBuffer fields = whole.readSlice("fields", whole.remaining());
        if (told != checksum(fields.duplicate())) {
            throw new MalformedException("its header has a wrong checksum");
        }
        return PrefixFieldCodec.readWhole(
                fields,
                "its header",
                in -> new PrefixHeader(
                        StateKind.read(in),
                        PrefixFieldCodec.readLayers(in),
                        PrefixFieldCodec.readPages(in),
                        PrefixFieldCodec.readNumbers(in, "snapshots", MAX_SNAPSHOTS),
                        PrefixFieldCodec.readList(
                                in,
                                "parts",
                                MAX_PARTS,
                                () -> new Part(
                                        PrefixFieldCodec.readNumber(in, "layer"),
                                        PrefixFieldCodec.readSize(in, "page"),
                                        PrefixFieldCodec.readSize(in, "snapshot"))),
                        PrefixFieldCodec.readNumbers(in, "tokens", PageHashes.MAX_POSITIONS),
                        in.readHash("salt")));
    }

    /** CRC-32C of what remains in the buffer. */
    public static int checksum(ByteBuffer bytes) {
        var sum = new CRC32C();
        sum.update(bytes);
        return (int) sum.getValue();
    }
}
