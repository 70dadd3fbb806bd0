package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.pieces.Peer.await;

import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.SplitSet;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.disk.FileOwnership;
import shoal.verticles.environment.Environment;
import shoal.verticles.inferencestage.InferenceStageVerticle;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.shardloader.ShardLoaderVerticle;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.StoredFile;

/** LOAD_SHARD for some layers of an unmodified model file that a rendezvous seeds. */
class LayersLoadTest {
    @TempDir
    Path directory;

    private final List<Peer> peers = new ArrayList<>();

    /** What the node of the test has loaded. */
    private StageRegistry host;

    @AfterEach
    void close() {
        peers.forEach(Peer::close);
    }

    private Peer rendezvous(byte[] model) throws Exception {
        Path seeds = directory.resolve("seeds");
        Peer.write(seeds.resolve("stories.gguf"), model);
        var rendezvous =
                new Peer(directory.resolve("rendezvous"), Role.RENDEZVOUS, List.of(), "store.seedDirectory=" + seeds);
        peers.add(rendezvous);
        return rendezvous;
    }

    /** One that computes, and loads what it is told to. */
    private Peer node(List<Endpoint> bootstrap, String... settings) throws Exception {
        var all = new ArrayList<>(List.of("torrent.enabled=true", "compute.contextLength=64"));
        all.addAll(List.of(settings));
        var node = new Peer(directory.resolve("node"), Role.NODE, bootstrap, all.toArray(String[]::new));
        peers.add(node);
        host = new StageRegistry(node.profile.compute(), null);
        await(node.vertx.deployVerticle(new InferenceStageVerticle(node.endpoint, node.bus, node.profile, host)));
        await(node.vertx.deployVerticle(new ShardLoaderVerticle(
                Environment.ofProcess(), node.endpoint, node.bus, node.profile, node.store, null)));
        return node;
    }

    private Result.ShardReady load(Peer node, int shardId, LayerRange layers, Hash256 hash) {
        var command = new Command.LoadShard(shardId, "stories.gguf", layers, hash);
        return await(node.bus.ask(BusAddresses.LOAD_SHARD, command));
    }

    @Test
    void layersOfAWholeFileAreFetchedAndOpened() throws Exception {
        byte[] bytes = model();
        Peer rendezvous = rendezvous(bytes);
        Peer node = node(List.of(rendezvous.endpoint.bound()));
        var told = new LinkedBlockingQueue<Command.ShardProgress>();
        node.bus.onBroadcast(text -> {
            if (EnvelopeCodec.readRequest(text).command() instanceof Command.ShardProgress progress) {
                told.add(progress);
            }
        });
        Hash256 root = rendezvous.store.list().getFirst().piecesRoot();

        Result.ShardReady ready = load(node, 7, new LayerRange(4, 6), root);
        assertEquals(new LayerRange(4, 6), ready.layers());
        StoredFile held = node.store.find(root).orElseThrow();
        assertFalse(held.isWhole());
        assertTrue(held.heldBytes() < bytes.length / 2, held.verified().toString());
        Command.ShardProgress progress = told.poll(20, TimeUnit.SECONDS);
        assertTrue(progress != null && progress.shardId() == 7 && progress.size() < bytes.length, () -> "" + progress);
        StageMessage.Loaded loaded = await(node.bus.ask(BusAddresses.LOADED, new StageMessage.AskLoaded()));
        assertEquals(new LayerRange(4, 6), loaded.shards().getFirst().layers());
        var catalog = OfflineStoreListing.open(node.root, node.store.shardsDirectory());
        awaitUsers(catalog, List.of("layers 4-6"));

        load(node, 7, new LayerRange(7, 7), root); // as the file is cut later, with the same number
        assertEquals(2, host.loaded().size());
        var older = new Command.UnloadShard(7, new LayerRange(4, 6), root);
        await(node.bus.ask(BusAddresses.UNLOAD_SHARD, older));
        awaitUsers(catalog, List.of("layers 7-7"));
        assertEquals(new LayerRange(7, 7), host.loaded().getFirst().layers());
        assertThrows(CompletionException.class, () -> await(node.bus.ask(BusAddresses.UNLOAD_SHARD, older)));

        var wrong = assertThrows(CompletionException.class, () -> load(node, 9, new LayerRange(7, 8), root));
        assertEquals(
                "stories.gguf: layers 7-8 are asked for, the model has 0-7",
                wrong.getCause().getMessage());
    }

    /** The first part has no tensors, and the others begin and end within layers. */
    @Test
    void aSplitSetIsLoadedAsOneModelWhileAllItsPartsAreThere() throws Exception {
        byte[] bytes = model();
        Path seeds = directory.resolve("seeds");
        List<Path> parts = writeSet(bytes, seeds.resolve("publisher"), 0, 0, 23, 50);
        Peer rendezvous = rendezvous(new byte[1]); // A namesake in another folder is another file.
        var seeded = new LinkedBlockingQueue<TransferMessage.FileStored>();
        var gone = new LinkedBlockingQueue<TransferMessage.FileStored>();
        rendezvous.bus.listen(BusAddresses.FILE_SEEDED, seeded::add);
        rendezvous.bus.listen(BusAddresses.FILE_GONE, gone::add);
        Peer node = node(List.of(rendezvous.endpoint.bound()));
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Hash256 root = Metainfo.of("stories.gguf", tree.finish()).piecesRoot();

        assertEquals(
                new LayerRange(2, 5), load(node, 1, new LayerRange(2, 5), root).layers());
        assertFalse(node.store.find(root).orElseThrow().isWhole());

        Path aside = Files.move(parts.getLast(), directory.resolve("aside"));
        awaitFile(gone, root);
        seeded.clear();
        Files.move(aside, parts.getLast());
        awaitFile(seeded, root);
        assertArrayEquals(
                bytes,
                Files.readAllBytes(await(node.fetch(root, "stories.gguf")).path()));
    }

    private static void awaitFile(LinkedBlockingQueue<TransferMessage.FileStored> news, Hash256 root)
            throws InterruptedException {
        TransferMessage.FileStored file;
        do {
            file = news.poll(60, TimeUnit.SECONDS);
            assertNotNull(file);
        } while (!file.piecesRoot().equals(root));
    }

    /** @param starts the number of each part's first tensor */
    private static List<Path> writeSet(byte[] model, Path folder, int... starts) {
        Gguf whole = GgufReader.read(MemorySegment.ofArray(model));
        List<Path> paths = SplitSet.fileNames("stories-00001-of-0000" + starts.length + ".GGUF").stream()
                .map(folder::resolve)
                .toList();
        for (int part = 0; part < starts.length; part++) {
            var keys = new LinkedHashMap<String, MetadataValue>(part == 0 ? whole.metadata() : Map.of());
            keys.put("split.no", new MetadataValue.UInt16(part));
            keys.put("split.count", new MetadataValue.UInt16(starts.length));
            int end = part + 1 < starts.length
                    ? starts[part + 1]
                    : whole.tensors().size();
            GgufWriter.Written written = GgufWriter.write(keys, whole.tensors().subList(starts[part], end));
            byte[] bytes = Arrays.copyOf(written.header(), (int) written.fileSize());
            for (TensorInfo tensor : written.gguf().tensors()) {
                System.arraycopy(
                        model,
                        (int) whole.fileOffset(whole.requiredTensor(tensor.name())),
                        bytes,
                        (int) written.gguf().fileOffset(tensor),
                        (int) tensor.sizeBytes());
            }
            Peer.write(paths.get(part), bytes);
        }
        return paths;
    }

    /** The seeder has the first half alone for a while: by then the loader has taken over what has come, and says so. */
    @Test
    void theFirstLayersAreTakenOverWhileLaterOnesAreStillAway() throws Exception {
        byte[] bytes = model();
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("stories.gguf", tree.finish());
        Peer node = node(List.of());
        var told = new LinkedBlockingQueue<Command.ShardProgress>();
        node.bus.onBroadcast(text -> {
            if (EnvelopeCodec.readRequest(text).command() instanceof Command.ShardProgress progress) {
                told.add(progress);
            }
        });
        try (var seeder = ScriptedSeeder.ofFirst(file.pieces().count() / 2, file, bytes)) {
            node.hint(seeder.contact());
            var command = new Command.LoadShard(3, "stories.gguf", new LayerRange(0, 7), file.piecesRoot());
            var loading = node.bus.ask(BusAddresses.LOAD_SHARD, command);
            Command.ShardProgress half;
            do {
                half = told.poll(20, TimeUnit.SECONDS);
                assertTrue(half != null, "no layer was taken over before all were here");
            } while (half.layersReady() == null || half.layersReady() < 2);
            assertTrue(half.verifiedBytes() < half.size(), half.toString());
            assertFalse(loading.isComplete());
            assertTrue(host.loaded().isEmpty(), "a stage that lacks layers is not open");
            seeder.open();
            Result.ShardReady ready = await(loading);
            assertEquals(new LayerRange(0, 7), ready.layers());
            assertArrayEquals(bytes, Files.readAllBytes(Path.of(ready.path())));
            assertEquals(1, host.loaded().size());
            assertEquals(
                    ready.path(),
                    await(node.bus.ask(BusAddresses.LOAD_SHARD, command)).path(),
                    "the file has moved since it was opened");
        }
    }

    /** The load that is ended has all the memory, and its download would keep the file's next one waiting. */
    @Test
    void layersThatAreUnloadedWhileTheyComeMakeWayForOthers() throws Exception {
        byte[] bytes = model();
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("stories.gguf", tree.finish());
        Peer node = node(List.of(), "compute.memoryBytes=" + (bytes.length + bytes.length / 8));
        var told = new LinkedBlockingQueue<Command.ShardProgress>();
        node.bus.onNews(Command.ShardProgress.class, (_, progress) -> told.add(progress));
        try (var seeder = ScriptedSeeder.ofFirst(file.pieces().count() / 2, file, bytes)) {
            node.hint(seeder.contact());
            var all = new LayerRange(0, 7);
            var loading = node.bus.ask(
                    BusAddresses.LOAD_SHARD, new Command.LoadShard(3, "stories.gguf", all, file.piecesRoot()));
            Command.ShardProgress half;
            do {
                half = told.poll(20, TimeUnit.SECONDS);
                assertNotNull(half);
            } while (half.layersReady() == null || half.layersReady() < 1);

            await(node.bus.ask(BusAddresses.UNLOAD_SHARD, new Command.UnloadShard(3, all, file.piecesRoot())));
            assertThrows(CompletionException.class, () -> await(loading));
            seeder.open();
            load(node, 0, new LayerRange(0, 5), file.piecesRoot());
            assertEquals(1, host.loaded().size());
            assertFalse(node.store.find(file.piecesRoot()).orElseThrow().isWhole(), "the download went on");
        }
    }

    /** What can't run here is refused before it has been fetched. */
    @Test
    void whatHasNoPlaceInMemoryIsRefusedWhileItComes() throws Exception {
        byte[] bytes = model();
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        Metainfo file = Metainfo.of("stories.gguf", tree.finish());
        Peer node = node(List.of(), "compute.memoryBytes=100000");
        try (var seeder = ScriptedSeeder.ofFirst(file.pieces().count() / 2, file, bytes)) {
            node.hint(seeder.contact());
            var refused = assertThrows(
                    CompletionException.class, () -> load(node, 3, new LayerRange(0, 7), file.piecesRoot()));
            assertEquals(ErrorCode.MEMORY, CommandException.codeOf(refused.getCause()));
            assertTrue(
                    String.valueOf(refused.getCause().getMessage()).contains("shoal config set memory"),
                    refused.getCause()::getMessage);
            assertFalse(node.store.find(file.piecesRoot()).orElseThrow().isWhole());
        }
    }

    @Test
    void theQuotaBoundsWhatLayersBring() throws Exception {
        byte[] bytes = model();
        int quota = bytes.length / 2;
        Path old = directory.resolve("node/shards/old.gguf");
        Peer.write(old, new byte[quota]);
        new FileOwnership(directory.resolve("node/written"))
                .mark(
                        old,
                        new FileHasher(BlockHasher.plain())
                                .hash(old)
                                .piecesRoot()
                                .toHex());
        Peer rendezvous = rendezvous(bytes);
        Peer node = node(List.of(rendezvous.endpoint.bound()), "store.quotaBytes=" + quota);
        Hash256 root = rendezvous.store.list().getFirst().piecesRoot();

        load(node, 7, new LayerRange(4, 6), root);
        assertFalse(Files.exists(old), "what nobody uses has made room");
        StoredFile held = node.store.find(root).orElseThrow();
        var full = assertThrows(CompletionException.class, () -> load(node, 8, new LayerRange(0, 7), root));
        assertTrue(
                String.valueOf(full.getCause().getMessage())
                        .contains(String.format(
                                "%s, store.quotaBytes is %s",
                                ByteSize.text(bytes.length - held.heldBytes()), ByteSize.text(quota))),
                full.getCause()::getMessage);
        assertEquals(held.verified(), node.store.find(root).orElseThrow().verified(), "nothing more has travelled");
    }

    private static byte[] model() throws IOException {
        try (InputStream in = LayersLoadTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            return in.readAllBytes();
        }
    }

    private static void awaitUsers(OfflineStoreListing catalog, List<String> users) throws Exception {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (!catalog.find("stories.gguf").users().equals(users)) {
            assertTrue(System.nanoTime() < end, () -> "not used for " + users);
            java.util.concurrent.locks.LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
        }
    }
}
