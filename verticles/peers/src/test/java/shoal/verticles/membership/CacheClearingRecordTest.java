package shoal.verticles.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.base.Varint;
import shoal.codec.wire.Right;
import shoal.core.serving.Users;

final class CacheClearingRecordTest {
    @TempDir
    private Path directory;

    private LocalSwarmRecords desk;
    private LocalSwarmRecords laptop;
    private final Map<String, String> owners = new TreeMap<>();
    private CacheOwners before;

    @BeforeEach
    void found() throws IOException {
        desk = Books.found(directory.resolve("desk"));
        for (String name : List.of("Ann", "Ben")) {
            Books.addPerson(desk, name);
            owners.put(
                    name,
                    CacheOwners.ofScope(Users.behind(
                            "guest", desk.people().all().named(name).getFirst().user())));
        }
        owners.put("common", CacheOwners.ofScope(""));
        owners.put("unknown", CacheOwners.ofScope(null));
        laptop = Books.join(desk, directory.resolve("laptop"), 1);
        before = laptop.clearings().owners();
    }

    private String clearedOnLaptop() throws IOException {
        Books.meet(laptop, desk);
        CacheOwners earlier = before;
        before = Books.copy(laptop).clearings().owners();
        return owners.keySet().stream()
                .filter(name -> before.clearsSince(earlier, owners.get(name)))
                .collect(Collectors.joining(" "));
    }

    @Test
    void aClearingOrARemovalTakesItsOwnersCachesAndThoseWithoutOne() throws IOException {
        assertEquals("", clearedOnLaptop());
        desk.clearings().clear(owners.get("Ann"));
        assertEquals("Ann unknown", clearedOnLaptop());
        new PeopleKeys(desk.people()).remove("Ben", "");
        assertEquals("Ben unknown", clearedOnLaptop());
        desk.clearings().clear(CacheOwners.ALL);
        assertEquals("Ann common unknown", clearedOnLaptop());
    }

    private void tell(Right right, int slot, long count) {
        desk.clearings()
                .hear(
                        CacheClearingRecord.offerOf(Map.of(new CacheClearingRecord.Key(CacheOwners.ALL, slot), count)),
                        new ExchangePeer(laptop.machine(), right));
    }

    @Test
    void aClearingByAClockThatIsBehindCountsToo() throws IOException {
        tell(Right.COMPUTE, 0, 1000);
        clearedOnLaptop();
        tell(Right.COMPUTE, 1, 5);
        assertEquals("Ann Ben common unknown", clearedOnLaptop());
    }

    @Test
    void aMemberThatOnlyAsksClearsNotAllAndNoCountBlocksLaterOnes() throws IOException {
        tell(Right.ASK, 0, 1);
        tell(Right.COMPUTE, 0, Varint.MAX);
        assertEquals("", clearedOnLaptop());
    }

    @Test
    void cachesGoWhenTheMachineIsInvitedAgainOnlyToAsk() throws IOException {
        var store = new SwarmStore(laptop.store());
        Path kept = Files.createFile(Files.createDirectories(store.caches()).resolve("a.0-1.kept"));
        store.admitted(desk.machine(), Books.admit(desk, store.path(), 2));
        assertTrue(Files.exists(kept));
        store.admitted(desk.machine(), Books.admit(desk, store.path(), 3, Right.ASK));
        assertFalse(Files.exists(kept));
    }

    @Test
    void cachesGoWithTheMembershipWhileNothingRuns() throws IOException {
        var store = new SwarmStore(laptop.store());
        Path kept = Files.createFile(Files.createDirectories(store.caches()).resolve("a.0-1.kept"));
        store.deleteCachesLeftBehind();
        assertTrue(Files.exists(kept));
        LocalSwarmRecords next = Books.join(Books.found(directory.resolve("attic")), laptop.store(), 2);
        assertFalse(Files.exists(kept), "it has changed its swarm");
        for (String name :
                List.of("a.0-1.kept", "b.shoal-loan", ".1.unfinished", Hash256.ZERO.toHex() + ".data", "notes.txt")) {
            Files.createFile(kept.resolveSibling(name));
        }
        next.end();
        assertEquals(List.of("notes.txt"), List.of(store.caches().toFile().list()));
    }
}
