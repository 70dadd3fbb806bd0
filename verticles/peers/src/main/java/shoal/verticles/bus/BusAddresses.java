package shoal.verticles.bus;

import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Urgency;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.SignedClaim;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.lifecycle.Runner;
import shoal.core.models.Supply;
import shoal.engine.prefix.SpareKvBackups;
import shoal.engine.prefix.StageSessions;
import shoal.engine.prefix.WholeModel;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.order.RequestList;

/** The event bus's addresses. Those within the process carry the types of their messages, so a wrong pair does not compile. */
public final class BusAddresses {
    /** An address within the process at which one verticle answers each question {@code Q} with an {@code A}. */
    public record Ask<Q, A>(String name, boolean isOfCoordinator) {
        Ask(String name) {
            this(name, false);
        }

        /** Each of the process's coordinators answers at one of its own: {@link CommandBus#ofCoordinator}. */
        static <Q, A> Ask<Q, A> ofCoordinator(String name) {
            return new Ask<>(name, true);
        }
    }

    /** An address within the process at which any number of listeners hear news {@code N}. */
    public record Topic<N>(String name, boolean isOfCoordinator) {
        Topic(String name) {
            this(name, false);
        }

        /** Each of the process's coordinators publishes at one of its own. */
        static <N> Topic<N> ofCoordinator(String name) {
            return new Topic<>(name, true);
        }
    }

    /** Broadcast envelopes: SHARD_LOADED, SHARD_PROGRESS. */
    public static final String BROADCAST = "shoal.broadcast";

    /** The piece fetcher answers once the file is verified and stored. */
    public static final Ask<TransferMessage.FetchFile, TransferMessage.FileFetched> FETCH = new Ask<>("local.fetch");

    /** The inference stage publishes whether it computes answers, at each change. Short pauses do not count. */
    public static final Topic<Boolean> ANSWERING = new Topic<>("local.answering");

    /** The piece fetcher publishes what this machine and its peers are doing, at each change. */
    public static final Topic<Set<Urgency>> UNDER_WAY = new Topic<>("local.under-way");

    /** The piece fetcher publishes it a few times a second. */
    public static final Topic<TransferMessage.FetchProgress> FETCH_PROGRESS = new Topic<>("local.fetch-progress");

    /** The piece fetcher publishes it. */
    public static final Topic<TransferMessage.FetchBegun> FETCH_BEGUN = new Topic<>("local.fetch-begun");

    /** The piece fetcher publishes it; the torrent verticle listens. */
    public static final Topic<TransferMessage.FetchOpened> FETCH_OPENED = new Topic<>("local.fetch-opened");

    /** The piece fetcher publishes it after each {@link #FETCH_OPENED}. */
    public static final Topic<TransferMessage.FetchClosed> FETCH_CLOSED = new Topic<>("local.fetch-closed");

    /** The torrent verticle publishes it; the piece fetcher listens. */
    public static final Topic<TransferMessage.FileDescribed> FILE_DESCRIBED = new Topic<>("local.file-described");

    /** The torrent verticle answers with the model's files, begun in the store, the first part first. */
    public static final Ask<TransferMessage.OpenTorrent, List<Metainfo>> OPEN_TORRENT = new Ask<>("local.open-torrent");

    /** The torrent verticle answers with the hybrid torrent of the whole file with this pieces root or info-hash, and where it is seeded. */
    public static final Ask<Hash256, TorrentLink> LINK_OF = new Ask<>("local.link-of");

    /**
     * The torrent verticle answers with the sources that it has asked for the file with this pieces root, and what came of it; empty if
     * it asked none.
     */
    public static final Ask<Hash256, String> TORRENT_SOURCES = new Ask<>("local.torrent-sources");

    /** The piece fetcher listens. */
    public static final Topic<TransferMessage.FetchFirst> FETCH_FIRST = new Topic<>("local.fetch-first");

    /** The piece fetcher ends the download of the file with this pieces root. */
    public static final Topic<Hash256> FETCH_CANCEL = new Topic<>("local.fetch-cancel");

    /** The piece fetcher fails this very request of {@link #FETCH}, and goes on only for others that want the same part. */
    public static final Topic<TransferMessage.FetchFile> FETCH_WITHDRAWN = new Topic<>("local.fetch-withdrawn");

    /** The piece fetcher listens: where the swarm's models lie on this machine's hub, by pieces root. */
    public static final Topic<Map<Hash256, URI>> WEB_SEEDS = new Topic<>("local.web-seeds");

    /** A machine answers true once its records are in step with those of this member. */
    public static final Ask<NodeId, Boolean> EXCHANGE_RECORDS = new Ask<>("local.exchange-records");

    /** Tells a machine's coordinators and its node the scopes whose KV caches have to go. */
    public static final Topic<Predicate<String>> CACHES_CLEARED = new Topic<>("local.caches-cleared");

    public static final Ask<MemberOrder.SweepCaches, Reply.Swept> SWEEP_CACHES = new Ask<>("local.sweep-caches");

    /** A machine answers true when it is done. */
    public static final Ask<ModelChangeRequest, Boolean> CHANGE_MODELS = new Ask<>("local.change-models");

    /** A machine answers with the JSON of {@code /v1/shoal/models}. */
    public static final Ask<ModelListRequest, String> LIST_MODELS = new Ask<>("local.list-models");

    /** A machine answers for the model with this file name. */
    public static final Ask<String, Supply> SUPPLY = new Ask<>("local.supply");

    /** A machine answers where its swarm's models lie. The question is whether all members are to be asked anew. */
    public static final Ask<Boolean, List<Reply.Copies>> COPIES = new Ask<>("local.copies");

    /** A machine answers with the only layers of this pieces root that each member's disk allows; one with room for all is left out. */
    public static final Ask<Hash256, Map<NodeId, List<LayerRange>>> DISK_LIMITS = new Ask<>("local.disk-limits");

    /** A machine that may coordinate answers with the layers that each machine would compute, if the model with this pieces root were loaded now. */
    public static final Ask<Hash256, Map<NodeId, List<LayerRange>>> FORECAST = new Ask<>("local.forecast");

    /** The same machine answers with the longest context that the machines which are on would hold of the model with this file; 0 for none. */
    public static final Ask<String, Integer> LONGEST_CONTEXT = new Ask<>("local.longest-context");

    /** The verticle that stored the pieces publishes it; the piece server listens. */
    public static final Topic<TransferMessage.PiecesVerified> PIECES_VERIFIED = new Topic<>("local.pieces-verified");

    /** A whole file is in the store; the piece server then seeds and announces it. */
    public static final Topic<TransferMessage.FileStored> FILE_STORED = new Topic<>("local.file-stored");

    /** The piece server has begun to seed a whole file. */
    public static final Topic<TransferMessage.FileStored> FILE_SEEDED = new Topic<>("local.file-seeded");

    /** The piece server no longer seeds a whole file, or not under this name. */
    public static final Topic<TransferMessage.FileStored> FILE_GONE = new Topic<>("local.file-gone");

    /** The scrubber publishes it; whatever serves the file or computes with it listens. */
    public static final Topic<TransferMessage.FileDamaged> FILE_DAMAGED = new Topic<>("local.file-damaged");

    /** The piece server answers when the upload limits allow it. */
    public static final Ask<TransferMessage.AskUpload, TransferMessage.UploadTurn> ASK_UPLOAD =
            new Ask<>("local.ask-upload");

    /** The piece server expects it after each turn. */
    public static final Topic<TransferMessage.UploadSent> UPLOAD_SENT = new Topic<>("local.upload-sent");

    /** The piece server listens. */
    public static final Topic<TransferMessage.UploadLeft> UPLOAD_LEFT = new Topic<>("local.upload-left");

    /** The DHT answers. */
    public static final Ask<DhtMessage.FindProviders, DhtMessage.ProvidersFound> FIND_PROVIDERS =
            new Ask<>("local.find-providers");

    /** The DHT answers with the number of nodes that keep the record. */
    public static final Ask<DhtMessage.Announce, Integer> ANNOUNCE = new Ask<>("local.announce");

    /** The DHT listens. */
    public static final Topic<DhtMessage.Withdraw> WITHDRAW = new Topic<>("local.withdraw");

    /** The shard loader answers. */
    public static final Ask<Command.LoadShard, Result.ShardReady> LOAD_SHARD = new Ask<>("local.load-shard");

    /** The shard loader answers. */
    public static final Ask<Command.UnloadShard, Result.ShardDropped> UNLOAD_SHARD = new Ask<>("local.unload-shard");

    /** The inference stage answers. */
    public static final Ask<Command.ExecuteTask, Result.TaskAccepted> EXECUTE_TASK = new Ask<>("local.execute-task");

    /** The inference stage answers. */
    public static final Ask<Command.Trace, Result.Receipts> TRACE = new Ask<>("local.trace");

    /** The inference stage answers. */
    public static final Ask<Command.StandBy, Result.StandsBy> STAND_BY = new Ask<>("local.stand-by");

    public static final Ask<Command.ShareExperts, Result.ExpertsShared> SHARE_EXPERTS =
            new Ask<>("local.share-experts");

    public static final Topic<StageMessage.ExpertsPaged> EXPERTS_PAGED = new Topic<>("local.experts-paged");

    /** The inference stage answers. */
    public static final Ask<StageMessage.OpenStage, StageMessage.StageOpened> OPEN_STAGE =
            new Ask<>("local.open-stage");

    /** The inference stage answers. */
    public static final Ask<ProofMessage.AskTranscripts, AuditMessage> TRANSCRIPT = new Ask<>("local.witness");

    /** The audit verticle answers with this machine's own claim. */
    public static final Ask<AuditMessage.Recompute, SignedClaim> RECOMPUTE = new Ask<>("local.recompute");

    /** The audit verticle publishes it; the coordinator listens. */
    public static final Topic<ProofMessage.VerdictsHeard> VERDICTS = new Topic<>("local.verdicts");

    /** The inference stage answers whether the stage was open. */
    public static final Ask<StageMessage.CloseStage, Boolean> CLOSE_STAGE = new Ask<>("local.close-stage");

    /** The inference stage answers. */
    public static final Ask<StageMessage.AskLoaded, StageMessage.Loaded> LOADED = new Ask<>("local.loaded");

    /** The coordinator answers. */
    public static final Ask<StatusMessage.AskPlan, StatusMessage.PlanReply> PLAN = Ask.ofCoordinator("local.plan");

    /** The coordinator answers. */
    public static final Ask<ProofMessage.AskProof, ProofMessage.Proof> PROOF = Ask.ofCoordinator("local.proof");

    /** The coordinator answers when the generation has ended. */
    public static final Ask<Command.Generate, Result.Generated> GENERATE = Ask.ofCoordinator("local.generate");

    /** The coordinator publishes it. */
    public static final Topic<LifecycleMessage.SwarmReady> SWARM_READY = Topic.ofCoordinator("local.swarm-ready");

    /** The coordinator answers; the tokens follow at {@link #generation}. */
    public static final Ask<JobMessage.StartGeneration, JobMessage.Admission> START_GENERATION =
            Ask.ofCoordinator("local.start-generation");

    /** The coordinator answers. */
    public static final Ask<JobMessage.Tokenize, JobMessage.Tokenized> TOKENIZE = Ask.ofCoordinator("local.tokenize");

    /** The coordinator answers. */
    public static final Ask<ExpertPredictorQuery.AnnouncePrompt, ExpertPredictorQuery.ExpertPredictorReport>
            ANNOUNCE_PROMPT = Ask.ofCoordinator("local.announce-prompt");

    /** The coordinator answers. */
    public static final Ask<ExpertPredictorQuery.AskExpertPredictor, ExpertPredictorQuery.ExpertPredictorReport>
            GATEKEEPER = Ask.ofCoordinator("local.gatekeeper");

    /** The coordinator answers. */
    public static final Ask<JobMessage.AskJournal, JobMessage.InJournal> JOURNAL = Ask.ofCoordinator("local.journal");

    /** The coordinator answers. */
    public static final Ask<GenerationFrame.AskState, GenerationFrame.StateReport> DUTY =
            Ask.ofCoordinator("local.duty");

    /** The coordinator listens. */
    public static final Topic<JobMessage.FinishGeneration> FINISH_GENERATION = new Topic<>("local.finish-generation");

    /** The coordinator listens. */
    public static final Topic<JobMessage.CancelGeneration> CANCEL_GENERATION = new Topic<>("local.cancel-generation");

    /** The coordinator answers. */
    public static final Ask<JobMessage.Embed, JobMessage.EmbedOutcome> EMBED = Ask.ofCoordinator("local.embed");

    /** The coordinator's waking verticle answers whether it has woken nodes and the swarm is ready; at once where none sleeps. */
    public static final Ask<LifecycleMessage.NeedNodes, Boolean> NEED_NODES = Ask.ofCoordinator("local.need-nodes");

    /** The coordinator publishes it. */
    public static final Topic<JobMessage.Waiting> WAITING = Topic.ofCoordinator("local.waiting");

    /** The coordinator answers. */
    public static final Ask<StatusMessage.AskSwarm, StatusMessage.SwarmState> SWARM_STATE =
            Ask.ofCoordinator("local.swarm-state");

    /** The coordinator answers. */
    public static final Ask<StatusMessage.AskWork, StatusMessage.Work> WORK = Ask.ofCoordinator("local.work");

    /** All that changes the cluster state. */
    public static final Topic<LifecycleInput> CLUSTER_STATE_UPDATES = new Topic<>("local.picture-news");

    /** What follows from the cluster state: for this machine's requests, its coordinators and its memory. */
    public static final Topic<LifecycleEffect> DECISIONS = new Topic<>("local.decisions");

    /** The coordinators of another machine, by their models' files. */
    public static final Topic<Map<String, Runner>> RUNNERS = new Topic<>("local.runners");

    /** As {@link Residency#waits}, whenever they change. */
    public static final Topic<Map<String, RequestStatus>> MODEL_WAITS = new Topic<>("local.model-waits");

    /** Each of this process's coordinators tells how it is, whenever that changes. */
    public static final Topic<Runner> OWN_RUNNER = new Topic<>("local.own-runner");

    /** It is answered at once, unless the question wants it confirmed: then within about three seconds. */
    public static final Ask<LifecycleInput.Look, ClusterState> CLUSTER_STATE = new Ask<>("local.picture");

    /** This machine has come to hold all the models that stay loaded, and hands them out. */
    public static final Topic<Boolean> MIRRORED = new Topic<>("local.mirrored");

    public static final Topic<LifecycleEffect.Steer> STEER = Topic.ofCoordinator("local.steer");

    /** A coordinator lets go of its nodes before it is stopped. */
    public static final Ask<LifecycleEffect.Stop, Boolean> RETIRE = Ask.ofCoordinator("local.retire");

    /** The file of a coordinator's model, once it has found that; empty when it ends. */
    public static final Topic<String> COORDINATES = Topic.ofCoordinator("local.coordinates");

    /** The memory of a coordinator's draft model, at each change. */
    public static final Topic<Long> DRAFT_BYTES = Topic.ofCoordinator("local.draft-bytes");

    /** The memory of all draft models, when it has changed what this machine's stages can offer. */
    public static final Topic<Long> ROOM_CHANGED = new Topic<>("local.room-changed");

    /** The kernels were replaced, and the machine gives so many bytes to models from now on. */
    public static final Topic<Long> MEMORY_OFFERED = new Topic<>("local.memory-offered");

    /** Drops all layers, and ends the loads that still run. */
    public static final Ask<Boolean, Boolean> UNLOAD_ALL = new Ask<>("local.unload-all");

    /** The roots of the models whose coordinators watch this node, at each change. */
    public static final Topic<Set<Hash256>> WATCHED = new Topic<>("local.watched");

    /** The root of a file of which layers have been opened or closed. */
    public static final Topic<Hash256> STAGES_CHANGED = new Topic<>("local.stages-changed");

    /** The root of a model that has left the swarm's memory. */
    public static final Topic<Hash256> UNLOADED = new Topic<>("local.unloaded");

    /** A machine that seeds its models answers with the hybrid torrent of the model of this name. */
    public static final Ask<String, TorrentLink> MODEL_LINK = new Ask<>("local.model-link");

    /** Each verticle publishes the milestones that it reaches. */
    public static final Topic<LifecycleMessage.Reached> MILESTONE = new Topic<>("local.milestone");

    /** A process of the cluster is gone. */
    public static final Topic<LifecycleMessage.MemberLost> MEMBER_LOST = new Topic<>("local.member-lost");

    /** It comes with the roster's change, before the removed machines hear of it. */
    public static final Topic<LifecycleMessage.MembersRemoved> MEMBERS_REMOVED = new Topic<>("local.members-removed");

    /** The connections with removed machines have ended. */
    public static final Topic<LifecycleMessage.MembersRemoved> MEMBERS_DISCONNECTED =
            new Topic<>("local.members-disconnected");

    /** This process can no longer compute. */
    public static final Topic<LifecycleMessage.DeviceLost> DEVICE_LOST = new Topic<>("local.device-lost");

    /** The guard answers whether the work was handed over. */
    public static final Ask<LifecycleMessage.Leave, Boolean> LEAVE = new Ask<>("local.leave");

    /** The HTTP server answers how many requests were open. */
    public static final Ask<RequestIntakeMode, Integer> INTAKE = new Ask<>("local.intake");

    /** Whether the node gives its layers up, because its machine is about to end. Unlike {@link #LEAVE}, it can be taken back. */
    public static final Topic<Boolean> DRAIN_LAYERS = new Topic<>("local.drain-layers");

    /** What the machine's user asks of {@code up} or {@code join}. {@link CommandBus#give} has the type of the reply. */
    public static final Ask<Order<?>, Reply> ORDER = new Ask<>("local.order");

    /** A person's link gives a device its key. */
    public static final Ask<PageAccessMessage.RedeemLink, PageAccessMessage.DeviceKey> REDEEM_LINK =
            new Ask<>("local.redeem-link");

    /** Another member asks what this machine can hold, and how fast it is. */
    public static final Ask<MemberOrder.Capacity, Reply.Capacity> CAPACITY = new Ask<>("local.capacity");

    public static final Ask<MemberOrder.Warnings, Reply.Warnings> WARNINGS = new Ask<>("local.warnings");
    public static final Ask<MemberOrder.Program, Reply.Program> PROGRAM = new Ask<>("local.program");
    public static final Ask<MemberOrder.ProgramPart, Reply.ProgramPart> PROGRAM_PART = new Ask<>("local.program-part");

    public static final Ask<MemberOrder.Requests, RequestList> REQUESTS = new Ask<>("local.requests");
    public static final Ask<MemberOrder.CancelRequests, Reply.Cancelled> CANCEL_REQUESTS =
            new Ask<>("local.cancel-requests");

    /**
     * A machine with a page answers once its listeners agree with its people and its address. Ask with true after adding a person here:
     * an administrator then makes the swarm's authority, if there is none.
     */
    public static final Ask<Boolean, PageAccessMessage.Entrance> ENTRANCE = new Ask<>("local.entrance");

    /** Another member tells where it serves the page, and may ask for a certificate. */
    public static final Ask<PageAccessMessage.EntranceOrder, MemberOrder.Entrance> ENTRANCE_ORDER =
            new Ask<>("local.entrance-order");

    /** The inference stage measures its bytes per second for the tensor type of this name. */
    public static final Ask<String, Long> PROBE_SPEED = new Ask<>("local.probe-speed");

    /** Published when this process begins to compute or takes a request, after a pause. */
    public static final Topic<LifecycleMessage.Busy> BUSY = new Topic<>("local.busy");

    /** Published when this node is told to load layers. */
    public static final Topic<Command.LoadShard> LOADING = new Topic<>("local.loading");

    /** The inference stage answers, if that is the pipeline's coordinator. */
    public static final Ask<StageMessage.StageOfPipeline, StageSessions> STAGE_SESSIONS =
            new Ask<>("local.stage-sessions");

    public static final Ask<Boolean, SpareKvBackups> SPARE_BACKUPS = new Ask<>("local.spare-backups");

    /** The inference stage answers, if all layers of the model with this root are open. */
    public static final Ask<StageMessage.AskWholeModel, WholeModel> WHOLE_MODEL = new Ask<>("local.whole-model");

    private BusAddresses() {}

    /** The coordinator publishes the tokens and the end of one generation here. */
    public static Topic<JobMessage.GenerationEvent> generation(String id) {
        return new Topic<>("local.generation." + id);
    }

    /** Where a node takes envelopes that are meant for it. */
    public static String node(NodeId id) {
        return "shoal.node." + id.toHex();
    }

    /** {@code api.keepAliveSeconds} has changed. */
    public static final Topic<Integer> KEEP_ALIVE = new Topic<>("local.keep-alive");
}
