package shoal.core.models;

import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.wire.PieceFrame;
import shoal.core.swarm.Bitfield;

/**
 * What one machine says of its disk.
 *
 * @param roomBytes how much more it may write
 * @param memoryBytes that it offers for layers; 0 if it computes nothing
 * @param pulls those that it runs, and those that have failed since its start
 * @param waits for each file whose share is held up but will go on by itself, what it waits for
 */
public record DiskReport(long roomBytes, long memoryBytes, List<Held> held, List<Pull> pulls, List<Wait> waits) {
    /** Some network file systems claim exabytes. */
    public static final long MAX_ROOM_BYTES = 1L << 50;

    /** Of a machine that has told nothing. */
    public static final DiskReport NONE = new DiskReport(0, 0, List.of(), List.of());

    /**
     * What it has of one file.
     *
     * @param bytes that Shoal wrote
     * @param sourceBytes that Shoal downloaded to convert it
     * @param linkedBytes in files of the user or of other programs
     * @param owedBytes what its share still lacks
     * @param trouble why its share does not arrive, or with nothing owed, which folder of it is missing; else empty
     */
    public record Held(
            Hash256 root,
            Bitfield pieces,
            long bytes,
            long sourceBytes,
            long linkedBytes,
            long owedBytes,
            String trouble) {}

    /**
     * @param stamp which its entry will have, so that a removal during the pull wins over it
     * @param status what it does, or why it has failed
     * @param total the bytes of that step; 0 for a step without progress
     */
    public record Pull(String name, long stamp, String status, long completed, long total, boolean failed) {
        /** Whether the list has its result, or a later change to its name. */
        public boolean isOver(ModelList list) {
            return list.find(name).filter(entry -> entry.stamp() >= stamp).isPresent();
        }
    }

    /** @param line for the user, such as "waiting for the network: …" */
    public record Wait(Hash256 root, String line) {}

    public DiskReport {
        held = List.copyOf(held);
        pulls = List.copyOf(pulls);
        waits = List.copyOf(waits);
    }

    /** Of a machine that waits for nothing. */
    public DiskReport(long roomBytes, long memoryBytes, List<Held> held, List<Pull> pulls) {
        this(roomBytes, memoryBytes, held, pulls, List.of());
    }

    public Optional<Held> of(Hash256 root) {
        return held.stream().filter(file -> file.root.equals(root)).findFirst();
    }

    /** Whether these machines have all pieces of a file among them. */
    public static boolean cover(Collection<DiskReport> reports, Hash256 root) {
        // A torrent may have cut the same bytes into other pieces.
        return reports.stream()
                .flatMap(report -> report.of(root).stream())
                .map(Held::pieces)
                .collect(Collectors.toMap(Bitfield::size, pieces -> pieces, Bitfield::or))
                .values()
                .stream()
                .anyMatch(Bitfield::isFull);
    }

    public byte[] toBytes() {
        var out = new ByteWriter().putVarint(roomBytes).putVarint(memoryBytes);
        ModelFieldCodec.putList(
                out,
                held,
                file -> out.putHash(file.root)
                        .putSizedBytes(file.pieces.toBytes())
                        .putVarint(file.pieces.size())
                        .putVarint(file.bytes)
                        .putVarint(file.sourceBytes)
                        .putVarint(file.linkedBytes)
                        .putVarint(file.owedBytes)
                        .putText(file.trouble));
        ModelFieldCodec.putList(
                out,
                pulls,
                pull -> out.putText(pull.name)
                        .putVarint(pull.stamp)
                        .putText(pull.status)
                        .putVarint(pull.completed)
                        .putVarint(pull.total)
                        .putVarint(pull.failed ? 1 : 0));
        ModelFieldCodec.putList(out, waits, wait -> out.putHash(wait.root).putText(wait.line));
        return out.toBytes();
    }

    /** @throws MalformedException if it is none */
    public static DiskReport parse(byte[] bytes) {
        return read(new ByteCursor(bytes));
    }

    public static DiskReport read(ByteCursor in) {
        return new DiskReport(
                ModelFieldCodec.number(in),
                ModelFieldCodec.number(in),
                ModelFieldCodec.list(
                        in,
                        () -> new Held(
                                in.readHash("root"),
                                Bitfield.parse(in.readSizedBytes("pieces", PieceFrame.Holding.MAX_BITFIELD_BYTES), (int)
                                        in.readVarint("piece count", 1, 8L * PieceFrame.Holding.MAX_BITFIELD_BYTES)),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.text(in))),
                ModelFieldCodec.list(
                        in,
                        () -> new Pull(
                                ModelFieldCodec.text(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.text(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.flag(in))),
                ModelFieldCodec.list(in, () -> new Wait(in.readHash("root"), ModelFieldCodec.text(in))));
    }
}
