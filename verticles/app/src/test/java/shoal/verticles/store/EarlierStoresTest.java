package shoal.verticles.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.Right;
import shoal.core.member.Charter;
import shoal.core.member.Ledger;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.dht.SampleContacts;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import tools.jackson.databind.json.JsonMapper;

/**
 * Opens the stores in {@code src/test/resources/stores}, each named by the commit that wrote it and by its format numbers. Their keys
 * belong to no machine. With the environment variable {@code SHOAL_RECORD=1} a missing store of today's formats is added.
 */
class EarlierStoresTest {
    private static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    private static final Path STORES = REPOSITORY.resolve("verticles/app/src/test/resources/stores");

    @TempDir
    private Path root;

    static List<String> stores() throws IOException {
        try (Stream<Path> archives = Files.list(STORES)) {
            return archives.map(each -> each.getFileName().toString()).sorted().toList();
        }
    }

    @ParameterizedTest
    @MethodSource("stores")
    void aStoreKeepsItsFilesPinsAndIdentityAndResumesItsFetch(String archive) throws IOException {
        unpack(STORES.resolve(archive));
        assertTrue(archive.endsWith("-" + formats() + ".zip"), archive);

        try (ModelFileStore store = ModelFileStore.open(root, BlockHasher.plain())) {
            for (SampleStore file : List.of(SampleStore.WHOLE, SampleStore.PINNED)) {
                assertTrue(store.find(file.metainfo().infoHash()).orElseThrow().isWhole(), file.name());
            }
            Hash256 partial = SampleStore.PARTIAL.metainfo().piecesRoot();
            assertEquals(
                    SampleStore.PIECE + 100, store.find(partial).orElseThrow().heldBytes());
            SampleStore.PARTIAL.fetch(store, 1);
            assertArrayEquals(
                    SampleStore.PARTIAL.bytes(),
                    Files.readAllBytes(store.finish(partial).path()));
        }
        assertEquals(
                List.of(SampleStore.PINNED.name()),
                OfflineStoreListing.open(root, root.resolve("shards")).items().stream()
                        .filter(OfflineStoreListing.Item::pinned)
                        .map(item -> item.metainfo().name())
                        .toList());
        assertEquals(
                Files.readString(root.resolve("expected-id")),
                Identity.loadOrCreate(root.resolve("identity.pem")).nodeId().toHex());
        assertEquals(
                "node",
                new ProfileReader().file(root.resolve("node.json")).read().role());
        if (archive.contains("contacts")) {
            assertEquals(SampleContacts.ALL, SampleContacts.read(root));
        }
        if (archive.contains("swarm")) {
            LocalSwarmRecords book = LocalSwarmRecords.open(root).orElseThrow();
            assertTrue(book.isOwner());
            assertEquals("kitchen", book.name());
            Ledger.Entry invited = new Administrator(book).ledger().entries().getFirst();
            assertEquals(Ledger.State.OPEN, invited.state(invited.invitation().issuedAt()));
            assertTrue(invited.invitation().mayCoordinate());
            assertEquals(
                    archive.contains("swarm2") ? Map.of("coordinator.queue", "8") : Map.of(),
                    book.roster().charter().settings());
        }
    }

    @Test
    void aStoreWithAKeyForEachRoleBecomesOneMachinesAndKeepsItsSwarm() throws IOException {
        unpack(STORES.resolve("4afac4a9-contacts1-known1-map2-swarm1.zip"));
        NodeId owner = LocalSwarmRecords.open(root).orElseThrow().owner();
        Files.copy(
                root.resolve("identity.pem"),
                Files.createDirectories(root.resolve("coordinator0")).resolve("identity.pem"));
        Files.writeString(
                Files.createDirectories(root.resolve("coordinator0/liars")).resolve("a.evidence.json"), "evidence");
        Files.writeString(
                Files.createDirectories(root.resolve("rendezvous/shards")).resolve("pushed.gguf"), "pushed");

        for (int again = 0; again < 2; again++) {
            new SwarmStore(root).migrateWithRoles();
            LocalSwarmRecords book = LocalSwarmRecords.open(root).orElseThrow();
            assertEquals(owner, book.owner(), "members and invitations know this id");
            assertEquals(owner, book.machine());
            assertEquals(
                    List.of(owner),
                    book.roster().members().stream().map(member -> member.id()).toList());
            assertEquals(1, new Administrator(book).ledger().entries().size());
            assertEquals("evidence", Files.readString(root.resolve("node/liars/a.evidence.json")));
            assertEquals("pushed", Files.readString(root.resolve("node/shards/pushed.gguf")));
            assertTrue(Files.notExists(root.resolve("rendezvous")) && Files.notExists(root.resolve("coordinator0")));
        }
    }

    @Test
    void bothPromisedVersionsHaveAStore() throws IOException {
        assertTrue(stores().stream()
                .map(name -> name.split("-", -1)[0])
                .toList()
                .containsAll(List.of("4bd239e", "4afac4a9")));
    }

    @Test
    void aStoreOfTodaysFormatsIsCommitted() throws IOException {
        SampleStore.write(root, REPOSITORY.resolve("config/node.json"));
        SampleContacts.write(root);
        var charter = new Charter("home", "shoal", false, List.of(), List.of(), List.of("m.gguf"), 1);
        var owner = new Administrator(new SwarmStore(root).found(charter, "kitchen"));
        owner.invite(Right.COMPUTE, Duration.ofDays(1), 1, true);
        owner.configure("coordinator.queue", "8");
        String ending = "-" + formats() + ".zip";
        Path archive = STORES.resolve(stores().stream()
                .filter(name -> name.endsWith(ending))
                .findFirst()
                .orElse("next" + ending));
        if (System.getenv("SHOAL_RECORD") != null && !Files.exists(archive)) {
            try (FileSystem zip = FileSystems.newFileSystem(archive, Map.of("create", "true"))) {
                copy(root, zip.getPath("/"));
            }
        }
        assertTrue(
                Files.exists(archive),
                "A format has changed. Run this test with SHOAL_RECORD=1, commit " + archive
                        + ", and keep the others.");
    }

    /** Reads the format numbers that the store's files carry, as in {@code known1-map2}. */
    private String formats() throws IOException {
        var numbers = new TreeMap<String, Object>();
        for (Path file : files(root)) {
            String name = file.getFileName().toString();
            String ending = name.substring(name.lastIndexOf('.') + 1);
            if (ending.equals("known") || ending.equals("map")) {
                numbers.put(ending, Files.readAllBytes(file)["SHOALMAP".length()]);
            } else if (name.equals("contacts.txt")) {
                numbers.put("contacts", Files.readString(file).split("[/ ]")[1]);
            } else if (name.equals("swarm.json")) {
                numbers.put("swarm", JsonMapper.shared().readTree(file).path("format"));
            }
        }
        return numbers.entrySet().stream()
                .map(each -> each.getKey() + each.getValue())
                .collect(Collectors.joining("-"));
    }

    private void unpack(Path archive) throws IOException {
        try (FileSystem zip = FileSystems.newFileSystem(archive)) {
            copy(zip.getPath("/"), root);
        }
        for (Path file : files(root)) {
            if (file.endsWith("identity.pem") && !OS.WINDOWS.isCurrentOs()) {
                Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            }
        }
    }

    private static void copy(Path from, Path to) throws IOException {
        for (Path file : files(from)) {
            Path target = to.resolve(from.relativize(file).toString());
            Files.createDirectories(target.getParent());
            Files.copy(file, target);
        }
    }

    private static List<Path> files(Path folder) throws IOException {
        try (Stream<Path> all = Files.walk(folder)) {
            return all.filter(Files::isRegularFile).toList();
        }
    }
}
