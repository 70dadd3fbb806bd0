package shoal.codec.command;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.Urgency;

/** What a machine is asked to do. */
public sealed interface Command {
    int MAX_SHARD_ID = 65_535;
    int MAX_NAME_BYTES = 255;

    /** The envelope's {@code command}. */
    String name();

    /**
     * Get a shard and make its layers ready. The reply comes when they are, however long it takes.
     *
     * @param model name of the model, if the sender knows it
     * @param layers the shard's range, if the sender knows it
     * @param infoHash of the shard's file (or its pieces root), if the sender knows it; the coordinator always does
     * @param size of that file in bytes, which a pieces root does not prove; 0 if the sender does not know it
     * @param link a magnet link with further sources of the file, or null
     * @param urgency of its fetch. The same layers may be asked for again, more urgently
     * @param overlays that the layers compute with. With any, infoHash must be the pieces root
     * @param int8Cache whether the sender asks for an int8 KV cache, which counts where compute.cache is auto
     */
    record LoadShard(
            int shardId,
            @Nullable String model,
            @Nullable LayerRange layers,
            @Nullable Hash256 infoHash,
            long size,
            @Nullable String link,
            Urgency urgency,
            Overlays overlays,
            boolean int8Cache)
            implements Command {
        public static final String NAME = "LOAD_SHARD";
        public static final int MAX_LINK_BYTES = 8192;

        /** By which tasks and UNLOAD_SHARD name these layers once they are loaded. */
        public @Nullable Hash256 stageHash() {
            return infoHash == null ? null : overlays.identity(infoHash);
        }

        public LoadShard(int shardId, @Nullable String model, @Nullable LayerRange layers, @Nullable Hash256 infoHash) {
            this(shardId, model, layers, infoHash, 0, null, Urgency.NOW, Overlays.NONE, false);
        }

        public LoadShard {
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
            requireRange("size", size, 0, Long.MAX_VALUE);
            if (link != null) {
                requireText("link", link, MAX_LINK_BYTES);
            }
            if (model != null) {
                requireText("model", model, MAX_NAME_BYTES);
            }
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * Drop a shard's layers from memory; its file stays.
     *
     * @param layers only these, where shards of several cuts or models have one number
     * @param infoHash only of this file (or its pieces root)
     */
    record UnloadShard(
            int shardId,
            @Nullable LayerRange layers,
            @Nullable Hash256 infoHash) implements Command {
        public static final String NAME = "UNLOAD_SHARD";

        public UnloadShard {
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /** Which files can be had from the machine. */
    record ListFiles() implements Command {
        public static final String NAME = "LIST_FILES";

        @Override
        public String name() {
            return NAME;
        }
    }

    /** What the machine is and has loaded. */
    record GetCapabilities() implements Command {
        public static final String NAME = "GET_CAPABILITIES";

        @Override
        public String name() {
            return NAME;
        }
    }

    /** How the machine is now. */
    record Status() implements Command {
        public static final String NAME = "STATUS";

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * Be a stage of a pipeline under an epoch, or be it no longer. Carries no prompt: tokens and activations go by QUIC. What a stage of the
     * same place and layers holds from older epochs stays.
     *
     * @param pipeline what frames call it
     * @param stage index of this stage in the pipeline, from 0
     * @param shardId whose layers the stage runs
     * @param infoHash of the shard, so that it can be loaded if it is missing
     * @param next the stage that gets the activations; null for the last stage, which samples
     * @param coordinator the process that gets sampled tokens and failures
     * @param contextLength most positions that a sequence may take
     * @param close whether the node is to be that stage no longer
     * @param term under which the coordinator works for the model
     * @param section whether it is some of the loaded layers, which prefill a prompt beside the answering stages
     * @param int8Cache as {@link LoadShard#int8Cache}
     */
    record ExecuteTask(
            long pipeline,
            Epoch epoch,
            int stage,
            int shardId,
            LayerRange layers,
            Hash256 infoHash,
            @Nullable Contact next,
            Contact coordinator,
            ActivationType activations,
            int contextLength,
            boolean close,
            Term term,
            Senders senders,
            boolean section,
            boolean int8Cache)
            implements Command {
        public static final String NAME = "EXECUTE_TASK";
        public static final String TASK_TYPE = "ai_inference";

        public ExecuteTask {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
            requireRange("context_length", contextLength, 1, BatchFrame.Activation.MAX_POSITION);
        }

        public boolean isCoordinator(NodeId peer) {
            return coordinator.id().equals(peer);
        }

        public boolean isPreviousStage(NodeId peer) {
            return stage > 0 && peer.equals(senders.previous());
        }

        public boolean isCopiedStage(NodeId peer) {
            return peer.equals(senders.copied());
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * The nodes from which a stage takes frames, beside its coordinator.
     *
     * @param previous the node of the stage before; null for the first stage
     * @param copied the node whose copies of keys and values it may take up; null for none
     */
    record Senders(@Nullable NodeId previous, @Nullable NodeId copied) {
        public static final Senders NONE = new Senders(null, null);
    }

    /**
     * Under which term a coordinator works for a model: a node that has heard of a later one, or of another coordinator's in this one,
     * refuses.
     *
     * @param model pieces root of the whole model
     * @param number from 1
     */
    record Term(Hash256 model, int number) {
        public Term {
            requireRange("term", number, 1, Integer.MAX_VALUE);
        }
    }

    /**
     * Be ready to take over a stage at once: its layers are loaded; run them for a moment, so that all code on the way is compiled,
     * and open connections to its future neighbours.
     *
     * @param neighbours the stages before and behind, where there are any, and the coordinator
     */
    record StandBy(int shardId, LayerRange layers, Hash256 infoHash, List<Contact> neighbours) implements Command {
        public static final String NAME = "STAND_BY";
        public static final int MAX_NEIGHBOURS = 8;

        public StandBy {
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
            requireRange("neighbours", neighbours.size(), 0, MAX_NEIGHBOURS);
            neighbours = List.copyOf(neighbours);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /** Told to all: the sender, a node, is up and takes work. */
    record NodeReady() implements Command {
        public static final String NAME = "NODE_READY";

        @Override
        public String name() {
            return NAME;
        }
    }

    /** Ask the coordinator to go on with a text that fits into an envelope; longer ones go by QUIC. */
    record Generate(String prompt, int maxTokens, Sampling sampling) implements Command {
        public static final String NAME = "GENERATE";
        public static final int MAX_PROMPT_BYTES = 32 * 1024;

        public Generate {
            requireText("prompt", prompt, MAX_PROMPT_BYTES);
            requireRange("max_tokens", maxTokens, 1, 4096);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /** Told to all: a shard's layers are ready on the sender. */
    record ShardLoaded(int shardId, LayerRange layers) implements Command {
        public static final String NAME = "SHARD_LOADED";

        public ShardLoaded {
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * Told to all: pieces of a file that the sender has stored do not match their hashes.
     *
     * @param used whether it may have computed with them. It has dropped the file's layers then
     */
    record ShardDamaged(Hash256 piecesRoot, String file, boolean used) implements Command {
        public static final String NAME = "SHARD_DAMAGED";

        public ShardDamaged {
            Metainfo.checkName(file);
        }

        /** What a client is told whose answer may have used the file. */
        public static String apology(String file, NodeId node) {
            return Bounds.abridge(file, 100) + " is damaged on node " + node.toShortHex()
                    + " or was changed there, so this answer may be wrong. Ask again; a sound copy is fetched if there is one.";
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * Told to all: how far the sender is with fetching a shard, or some layers of a model.
     *
     * @param size of what it needs, in bytes
     * @param secondsLeft at the rate of late; null while that says nothing
     * @param layersReady how many of its layers, from the first on, the sender has taken over already; null while it has opened none
     * @param sources bytes by where they came from, under the names in {@link #SOURCES}
     */
    record ShardProgress(
            int shardId,
            long verifiedBytes,
            long size,
            @Nullable Integer secondsLeft,
            @Nullable Integer layersReady,
            Map<String, Long> sources)
            implements Command {
        public static final String NAME = "SHARD_PROGRESS";
        public static final int MAX_SECONDS_LEFT = 31_536_000;
        public static final List<String> SOURCES = List.of("rendezvous", "peers", "http", "local");

        public ShardProgress(
                int shardId,
                long verifiedBytes,
                long size,
                @Nullable Integer secondsLeft,
                @Nullable Integer layersReady) {
            this(shardId, verifiedBytes, size, secondsLeft, layersReady, Map.of());
        }

        public ShardProgress {
            sources = Map.copyOf(sources);
            sources.forEach((source, bytes) -> requireRange("from_" + source, bytes, 0, Long.MAX_VALUE));
            requireRange("shard_id", shardId, 0, MAX_SHARD_ID);
            requireRange("verified_bytes", verifiedBytes, 0, size);
            if (secondsLeft != null) {
                requireRange("seconds_left", secondsLeft, 0, MAX_SECONDS_LEFT);
            }
            if (layersReady != null) {
                requireRange("layers_ready", layersReady, 0, LayerRange.MAX_LAYERS);
            }
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /** Ask a node how long packets take between it and others. */
    record PingPeers(List<Contact> peers) implements Command {
        public static final String NAME = "PING_PEERS";
        public static final int MAX_PEERS = 64;

        public PingPeers {
            requireRange("peers", peers.size(), 0, MAX_PEERS);
            peers = List.copyOf(peers);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /**
     * Ask a node to note, for some time, what goes in and out of its stages; and for the notes that it has.
     *
     * @param seconds for how long from now on; 0 to ask alone
     */
    record Trace(int seconds) implements Command {
        public static final String NAME = "TRACE";
        public static final int MAX_SECONDS = 600;

        public Trace {
            requireRange("seconds", seconds, 0, MAX_SECONDS);
        }

        @Override
        public String name() {
            return NAME;
        }
    }

    /** All names, for the error that an unknown one gets. */
    List<String> NAMES = List.of(
            LoadShard.NAME,
            UnloadShard.NAME,
            ListFiles.NAME,
            GetCapabilities.NAME,
            Status.NAME,
            ExecuteTask.NAME,
            StandBy.NAME,
            ShareExperts.NAME,
            Generate.NAME,
            PingPeers.NAME,
            Trace.NAME,
            ShardLoaded.NAME,
            ShardProgress.NAME,
            ShardDamaged.NAME,
            NodeReady.NAME);

    /**
     * Tells a node what it does with the experts of a file. It replaces the last such command for that file.
     *
     * @param file the name to store the file under
     * @param share what the node holds in memory for others; its profile's share goes first
     * @param computes whether the node is to compute layers of the file
     * @param privateLayers whose rows and choices of experts only the private nodes may see
     */
    record ShareExperts(
            Hash256 piecesRoot,
            String file,
            long size,
            ExpertShare share,
            boolean computes,
            List<Integer> privateLayers,
            List<NodeId> privateNodes)
            implements Command {
        public static final String NAME = "SHARE_EXPERTS";

        public ShareExperts {
            requireText("file", file, MAX_NAME_BYTES);
            requireRange("size", size, 0, Long.MAX_VALUE);
            privateLayers = List.copyOf(privateLayers);
            privateNodes = List.copyOf(privateNodes);
        }

        public boolean allows(NodeId peer, int layer) {
            return !privateLayers.contains(layer) || privateNodes.contains(peer);
        }

        @Override
        public String name() {
            return NAME;
        }
    }
}
