package shoal.core.models;

import java.net.URI;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;

/**
 * What a model consists of, and who keeps it.
 *
 * @param origins where the weights lie on the web: one file, or the parts of a split set; none for a conversion or a local file
 * @param shares the layers that each machine has to keep. Others may hold some too
 */
public record ModelFiles(
        FileEntry weights,
        @Nullable FileEntry projector,
        Facts facts,
        List<Origin> origins,
        List<Share> shares,
        Overlays overlays) {
    public ModelFiles(
            FileEntry weights, @Nullable FileEntry projector, Facts facts, List<Origin> origins, List<Share> shares) {
        this(weights, projector, facts, origins, shares, Overlays.NONE);
    }

    /** What clients are told of the header. @param chatTemplate empty if it has none */
    public record Facts(
            String architecture,
            String quantization,
            int layers,
            int hidden,
            int contextLength,
            String chatTemplate,
            List<String> capabilities) {}

    /** @param sha256 in hex; empty if the server lists none */
    public record Origin(URI address, long size, String sha256) {}

    public record Share(NodeId machine, LayerRange layers) {}

    public ModelFiles {
        origins = List.copyOf(origins);
        shares = List.copyOf(shares);
    }

    public Hash256 root() {
        return weights.piecesRoot();
    }

    /** The weights first. */
    public List<FileEntry> all() {
        return Stream.concat(Stream.of(weights), besideWeights().stream()).toList();
    }

    public List<FileEntry> besideWeights() {
        return Stream.concat(Stream.ofNullable(projector), overlays.all().stream())
                .toList();
    }

    public ModelFiles with(Overlays others) {
        return new ModelFiles(weights, projector, facts, origins, shares, others);
    }

    /** As {@link Overlays#identity}. */
    public Hash256 identity() {
        return overlays.identity(root());
    }

    public long size() {
        return all().stream().mapToLong(FileEntry::size).sum();
    }

    public List<NodeId> keepers() {
        return shares.stream().map(Share::machine).distinct().toList();
    }

    public List<LayerRange> shareOf(NodeId machine) {
        return shares.stream()
                .filter(share -> share.machine.equals(machine))
                .map(Share::layers)
                .toList();
    }

    /** Null unless the weights are one file on the web. */
    public @Nullable URI webSeed() {
        return origins.size() == 1 ? origins.getFirst().address : null;
    }

    /** The overlays are left to {@link ModelEntry}. */
    void write(ByteWriter out) {
        ModelFieldCodec.putList(
                out,
                with(Overlays.NONE).all(),
                file -> out.putHash(file.infoHash())
                        .putHash(file.piecesRoot())
                        .putText(file.name())
                        .putVarint(file.size()));
        out.putText(facts.architecture)
                .putText(facts.quantization)
                .putVarint(facts.layers)
                .putVarint(facts.hidden)
                .putVarint(facts.contextLength)
                .putText(facts.chatTemplate);
        ModelFieldCodec.putList(out, facts.capabilities, out::putText);
        ModelFieldCodec.putList(
                out,
                origins,
                origin -> out.putText(origin.address.toString())
                        .putVarint(origin.size)
                        .putText(origin.sha256));
        ModelFieldCodec.putList(
                out,
                shares,
                share -> out.putHash(share.machine.hash())
                        .putVarint(share.layers.first())
                        .putVarint(share.layers.last()));
    }

    static ModelFiles read(ByteCursor in) {
        List<FileEntry> files = ModelFieldCodec.list(
                in,
                () -> new FileEntry(
                        in.readHash("info-hash"),
                        in.readHash("root"),
                        Metainfo.checkName(ModelFieldCodec.text(in)),
                        ModelFieldCodec.number(in)));
        Bounds.requireRange("files of a model", files.size(), 1, 2);
        return new ModelFiles(
                files.getFirst(),
                files.size() == 1 ? null : files.getLast(),
                new Facts(
                        ModelFieldCodec.text(in),
                        ModelFieldCodec.text(in),
                        ModelFieldCodec.count(in),
                        ModelFieldCodec.count(in),
                        ModelFieldCodec.count(in),
                        ModelFieldCodec.text(in),
                        ModelFieldCodec.list(in, () -> ModelFieldCodec.text(in))),
                ModelFieldCodec.list(
                        in,
                        () -> new Origin(
                                WebAddress.parse(ModelFieldCodec.text(in)),
                                ModelFieldCodec.number(in),
                                ModelFieldCodec.text(in))),
                ModelFieldCodec.list(
                        in,
                        () -> new Share(
                                new NodeId(in.readHash("machine")),
                                new LayerRange(ModelFieldCodec.count(in), ModelFieldCodec.count(in)))));
    }
}
