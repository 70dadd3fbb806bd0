package shoal.verticles.bus;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;

/** The messages within a process about a node's stages. */
public interface StageMessage {
    /**
     * Open the layers that lie in a shard file, so that sessions can run on them.
     *
     * @param shardId null for layers that are no numbered shard
     * @param here the verified bytes of a sparse file; null for a whole one
     * @param coming what to wait with for bytes that are not here yet; null if nothing comes any more
     */
    record OpenStage(
            Path file,
            Hash256 piecesRoot,
            Hash256 infoHash,
            LayerRange layers,
            @Nullable Integer shardId,
            @Nullable List<ByteRange> here,
            @Nullable PendingBytes coming,
            Overlays overlays,
            List<Path> overlayFiles,
            boolean int8Cache) {
        public OpenStage {
            if (overlayFiles.size() != overlays.all().size()) {
                throw new IllegalArgumentException("the load has ended, and its overlays are not at hand");
            }
        }

        /** With the command's overlays and its wish for the KV cache. @param files where these overlays lie */
        public OpenStage as(Command.LoadShard load, List<Path> files) {
            return new OpenStage(
                    file,
                    piecesRoot,
                    infoHash,
                    layers,
                    shardId,
                    here,
                    coming,
                    load.overlays(),
                    files,
                    load.int8Cache());
        }

        /** Tasks name the stage by this, or by {@link #stageInfoHash}. */
        public Hash256 stageRoot() {
            return overlays.identity(piecesRoot);
        }

        public Hash256 stageInfoHash() {
            return overlays.isEmpty() ? infoHash : stageRoot();
        }

        /** The pieces roots of the files that it reads, that of the weights first. */
        public List<Hash256> roots() {
            return Stream.concat(Stream.of(piecesRoot), overlays.all().stream().map(FileEntry::piecesRoot))
                    .toList();
        }
    }

    /** Bytes of a file that is being fetched. Called from any thread but an event loop. */
    interface PendingBytes {
        boolean holds(long offset, long size);

        /** Waits until these bytes are here and verified. @throws IOException in one line if they won't come */
        void await(long offset, long size) throws IOException, InterruptedException;

        /** So many layers, from the first on, have been taken over: the stage waits for the next. */
        void layersReady(int count);
    }

    /**
     * What has happened to the experts of a stage.
     *
     * @param map for each layer one letter an expert, as {@code PagingMap} writes them
     * @param counts of events since the stage opened, by their names in JSON
     * @param byHolder how many experts each peer has sent or computed
     */
    record ExpertsPaged(LayerRange layers, List<String> map, Map<String, Long> counts, Map<NodeId, Long> byHolder) {}

    /** The stage runs. */
    record StageOpened(LayerRange layers, long memoryBytes, String kernels) {}

    /** @param damage if its weights are damaged, what the answers that ran on it are told */
    record CloseStage(
            LayerRange layers, Hash256 piecesRoot, @Nullable String damage) {}

    record AskLoaded() {}

    /** A place in a pipeline, and the peer that claims to be its coordinator. */
    record StageOfPipeline(long pipeline, int stage, NodeId coordinator) {}

    /** The shards whose stages are open. */
    record Loaded(List<LoadedShard> shards) {}

    /**
     * @param piecesRoot as {@link OpenStage#stageRoot}
     * @param files as {@link OpenStage#roots}
     */
    record LoadedShard(
            @Nullable Integer shardId,
            LayerRange layers,
            Hash256 piecesRoot,
            Hash256 infoHash,
            Path path,
            long memoryBytes,
            String kernels,
            List<Hash256> files) {}

    /** @param int8 whether its stages are to compute with an int8 KV cache, whichever the swarm uses */
    record AskWholeModel(Hash256 model, boolean int8) {}
}
