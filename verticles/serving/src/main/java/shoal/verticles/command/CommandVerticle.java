package shoal.verticles.command;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.core.eventbus.ReplyFailure;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.cpu.Cores;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.RoundTripProbe;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.store.StoredLayers;

/** Handles command envelopes: checks them once, answers or forwards them, and turns every failure into an error reply. */
public final class CommandVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(CommandVerticle.class);

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final Role role;
    private final ModelFileStore store;
    private final StoredLayers storedLayers;
    private final Supplier<CompletionStage<Offer>> offer;
    private final String software;

    /**
     * What this process may use, and with which kernels it computes; a role that computes nothing has none.
     *
     * @param name of the machine in its swarm's roster; empty without one
     * @param cache it may block
     */
    public record Offer(
            String name,
            long memoryBytes,
            String kernels,
            List<Result.ComputeDevice> devices,
            Supplier<List<Result.Speed>> speeds,
            Supplier<Result.KvCacheOffer> cache,
            Supplier<Result.@Nullable Paging> paging,
            BooleanSupplier onBattery,
            BooleanSupplier inUse) {}

    /** @param offer completes later while the kernels are replaced, and commands wait for so long */
    public CommandVerticle(
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            Role role,
            ModelFileStore store,
            Supplier<CompletionStage<Offer>> offer,
            String software) {
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.role = role;
        this.store = store;
        storedLayers = new StoredLayers(store);
        this.offer = offer;
        this.software = software;
    }

    @Override
    public Future<?> start() {
        return bus.answer(endpoint.nodeId(), this::answer);
    }

    private Future<String> answer(String text) {
        Envelope.Request request;
        try {
            request = EnvelopeCodec.readRequest(text);
        } catch (EnvelopeCodec.BadRequestException bad) {
            LOG.warn("a request was refused: {}", bad.getMessage());
            return Future.succeededFuture(EnvelopeCodec.write(bad.reply()));
        }
        String name = request.command().name();
        return Future.fromCompletionStage(offer.get(), context)
                .compose(now -> carryOut(request.command(), text, now))
                .map(result -> (Envelope) new Envelope.Success(name, request.requestId(), result))
                .otherwise(failure -> new Envelope.Failure(
                        name, request.requestId(), explain(name, failure), CommandException.codeOf(failure)))
                .map(EnvelopeCodec::write);
    }

    private String explain(String name, Throwable failure) {
        if (failure instanceof ReplyException reply && reply.failureType() == ReplyFailure.NO_HANDLERS) {
            return "A " + role.text() + " does not carry out " + name + ".";
        }
        LOG.debug("{} failed", name, failure);
        return failure.getMessage() == null ? failure.getClass().getSimpleName() : failure.getMessage();
    }

    private Future<? extends Result> carryOut(Command command, String text, Offer now) {
        return switch (command) {
            case Command.ListFiles() -> vertx.executeBlocking(this::files);
            case Command.GetCapabilities() ->
                loaded().compose(loaded ->
                        links().compose(links -> vertx.executeBlocking(() -> capabilities(now, loaded, links))));
            case Command.Status() ->
                loaded().map(loaded -> new Result.State(
                        endpoint.nodeId(),
                        role.text(),
                        role == Role.NODE && loaded.isEmpty() ? "idle" : "ready",
                        0,
                        ManagementFactory.getRuntimeMXBean().getUptime() / 1000));
            case Command.PingPeers(var peers) ->
                RoundTripProbe.measure(endpoint, peers)
                        .map(trips -> new Result.RoundTrips(trips.entrySet().stream()
                                .map(trip -> new Result.RoundTrip(
                                        trip.getKey(), TimeUnit.NANOSECONDS.toMicros(trip.getValue())))
                                .toList()));
            case Command.Trace trace -> bus.ask(BusAddresses.TRACE, trace);
            case Command.LoadShard load -> {
                bus.tell(BusAddresses.LOADING, load);
                yield bus.ask(BusAddresses.LOAD_SHARD, load);
            }
            case Command.UnloadShard unload -> bus.ask(BusAddresses.UNLOAD_SHARD, unload);
            case Command.ExecuteTask task -> bus.ask(BusAddresses.EXECUTE_TASK, task);
            case Command.StandBy stand -> bus.ask(BusAddresses.STAND_BY, stand);
            case Command.ShareExperts order -> bus.ask(BusAddresses.SHARE_EXPERTS, order);
            case Command.Generate generate -> bus.ask(BusAddresses.GENERATE, generate);
            case Command.ShardLoaded _, Command.ShardProgress _, Command.ShardDamaged _, Command.NodeReady _ ->
                Future.failedFuture(
                        new IllegalArgumentException(command.name() + " is told to all, not asked of one."));
        };
    }

    private Future<List<Result.Link>> links() {
        return endpoint.connected()
                .map(peers -> peers.stream()
                        .filter(peer -> peer.role() != Role.CLIENT)
                        .sorted(Comparator.comparing((PeerConnection peer) -> !peer.is(Role.NODE))
                                .thenComparing(PeerConnection::id))
                        .limit(Result.Link.MAX_LINKS)
                        .map(peer -> new Result.Link(
                                peer.id(), peer.way().toString(), peer.way().why()))
                        .toList());
    }

    private Result files() {
        var files = new ArrayList<Result.FileInfo>();
        for (StoredFile file : store.list()) {
            if (file.isWhole()) {
                files.add(new Result.FileInfo(
                        file.metainfo().infoHash().hash(),
                        file.metainfo().name(),
                        file.metainfo().length()));
            }
        }
        return new Result.Files(files);
    }

    private Future<List<StageMessage.LoadedShard>> loaded() {
        return role != Role.NODE
                ? Future.succeededFuture(List.of())
                : bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded()).map(StageMessage.Loaded::shards);
    }

    private Result capabilities(Offer machine, List<StageMessage.LoadedShard> loaded, List<Result.Link> links) {
        List<Result.LoadedShard> shards = loaded.stream()
                .map(shard -> new Result.LoadedShard(
                        shard.shardId() == null ? 0 : shard.shardId(),
                        shard.layers(),
                        shard.piecesRoot(),
                        shard.memoryBytes()))
                .toList();
        List<Hash256> onDisk = store.list().stream()
                .filter(StoredFile::isWhole)
                .map(StoredFile::piecesRoot)
                .toList();
        Integer pinned = profile.shard().id();
        return new Result.Capabilities(
                pinned != null
                        ? pinned
                        : shards.isEmpty()
                                ? null
                                : Integer.valueOf(shards.getFirst().shardId()),
                pinned,
                endpoint.nodeId(),
                role.text(),
                software,
                shards,
                onDisk,
                Cores.count(),
                machine.memoryBytes(),
                machine.kernels(),
                ProcessHandle.current().pid(),
                endpoint.contact(),
                machine.devices(),
                machine.speeds().get(),
                machine.cache().get(),
                machine.name(),
                links,
                machine.paging().get(),
                machine.onBattery().getAsBoolean(),
                machine.inUse().getAsBoolean(),
                storedLayers.all());
    }
}
