package shoal.verticles.models;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerBytes;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.SharePlanner;
import shoal.core.swarm.Bitfield;
import shoal.verticles.hub.DiskSpaceCheck;
import shoal.verticles.hub.RemoteGgufReader;
import shoal.verticles.parts.RequiredPieces;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.StoredFile;

/**
 * Pulls a model that this machine's disk cannot hold. The hub lists only a hash of the whole file, so one machine has to read all of
 * it for the hash tree, by which the others then check their shares.
 */
final class DistributedPull {
    private final ModelsContext host;
    private final PullHandle pull;
    private final Gguf header;
    private final Pieces pieces;
    private final String name;
    private final StreamingHashPass pass;

    DistributedPull(
            ModelsContext host, PullHandle pull, RemoteGgufReader remote, List<ModelFiles.Origin> origins, Gguf header)
            throws IOException {
        this.host = host;
        this.pull = pull;
        this.header = header;
        pieces = Pieces.of(remote.size());
        name = pull.note().name().shown();
        pass = new StreamingHashPass(
                remote, origins, host.disk().downloads().resolve(ModelEntry.fileOf(name, 0) + ".share"));
    }

    /**
     * A pass that has begun keeps its plan, also while machines are off, since another plan would need other pieces here.
     *
     * @throws IOException if the disks cannot hold it
     */
    List<ModelFiles.Share> plan(DiskSurvey survey) throws IOException {
        if (!pass.shares().isEmpty()
                && pass.shares().stream()
                        .allMatch(share ->
                                host.book().roster().member(share.machine()).isPresent())) {
            return pass.shares();
        }
        pass.discard();
        List<DiskSurvey.Seen> machines = survey.computing();
        boolean isPrivate = host.book().roster().charter().isPrivate();
        if (isPrivate
                && machines.stream()
                        .noneMatch(seen -> seen.member().id().equals(host.book().owner()))) {
            throw new IOException(
                    name
                            + " has to be divided, and a private swarm's owner keeps its first and last layers. Start the owner's machine.");
        }
        var sizes = new HashMap<List<LayerRange>, Long>();
        List<ModelFiles.Share> shares = divide(
                LayerLoop.units(header),
                layers -> sizes.computeIfAbsent(layers, _ -> piecesOf(layers).sizeIn(pieces)),
                isPrivate,
                machines.stream()
                        .map(seen -> new SharePlanner.Disk(
                                seen.member().id(),
                                seen.report().roomBytes(),
                                seen.report().memoryBytes()))
                        .toList());
        if (shares.isEmpty() || piecesOf(List.of()).sizeIn(pieces) > host.disk().room()) {
            throw new IOException(name + " needs " + DiskSpaceCheck.format(pieces.length())
                    + " in whole layers, and there is room for "
                    + machines.stream()
                            .map(seen -> DiskSpaceCheck.format(seen.report().roomBytes()) + " on "
                                    + seen.member().name())
                            .collect(Collectors.joining(", "))
                    + (LayerLoop.of(header) instanceof LayerLoop loop ? "; " + loop : "")
                    + ". Remove a model (shoal rm), allow more (shoal config set disk), or add a machine.");
        }
        return shares;
    }

    /** Cuts only between units, since a machine could compute nothing with a part of a loop. */
    static List<ModelFiles.Share> divide(
            List<LayerRange> units,
            ToLongFunction<List<LayerRange>> bytes,
            boolean isPrivate,
            List<SharePlanner.Disk> disks) {
        UnaryOperator<LayerRange> layers = run -> new LayerRange(
                units.get(run.first()).first(), units.get(run.last()).last());
        return new SharePlanner(
                        units.size(),
                        runs -> bytes.applyAsLong(runs.stream().map(layers).toList()),
                        isPrivate)
                .plan(disks).stream()
                        .map(share -> new ModelFiles.Share(share.machine(), layers.apply(share.layers())))
                        .toList();
    }

    /** With twice the header, which a fetch may take before it knows the header's length. */
    private Bitfield piecesOf(List<LayerRange> share) {
        var ranges = new ArrayList<>(List.of(new ByteRange(
                0, Math.min(pieces.length(), Math.max(RequiredPieces.FIRST_BYTES, 2 * header.dataOffset())))));
        share.forEach(layers -> ranges.addAll(LayerBytes.of(header, pieces.length(), layers)));
        return StoredFile.covering(pieces, ranges);
    }

    /** Returns the file as the store then has it: the header and this machine's share. */
    StoredFile hash(String file, List<ModelFiles.Share> shares) throws IOException {
        Bitfield own = piecesOf(shares.stream()
                .filter(share -> share.machine().equals(host.book().machine()))
                .map(ModelFiles.Share::layers)
                .toList());
        long ownBytes = own.sizeIn(pieces);
        pull.promise(ownBytes);
        pass.files().forEach(pull::writes);
        MerkleTree.Result tree = pass.hash(
                shares, own, host.store().hasher(), done -> pull.progress(new Progress(name, done, pieces.length())));
        StoredFile begun = host.store().begin(Metainfo.of(file, tree), 0);
        Hash256 root = begun.piecesRoot();
        host.disk().claim(root, name);
        pass.store(
                own,
                begun.verified(),
                (piece, bytes) -> ModelShareFetch.write(host, root, piece, bytes),
                done -> pull.step("storing this machine's share", done, ownBytes));
        return host.store().settle(root); // The bookmark goes with the pull's other files, once the model is listed.
    }
}
