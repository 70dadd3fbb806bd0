package shoal.verticles.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.verticles.disk.WriteFaultInjector;
import shoal.verticles.peer.PeerRefusedException;

/** Joining, following and leaving, with the disk failing at each write in turn. */
final class SwarmStoreTest {
    @TempDir
    private Path directory;

    private LocalSwarmRecords desk;
    private LocalSwarmRecords laptop;
    private MembershipFrame.Admitted firstAnswer;

    private interface Step {
        void take(SwarmStore store) throws IOException;
    }

    @BeforeEach
    void found() throws IOException {
        desk = Books.found(directory.resolve("desk"));
        Books.addPerson(desk, "Ann");
        Books.addPerson(desk, "Ben");
        Books.addModel(desk, "tales");
        firstAnswer = Books.admit(desk, directory.resolve("laptop"), 1);
        laptop = new SwarmStore(directory.resolve("laptop")).admitted(desk.machine(), firstAnswer);
        Books.meet(laptop, desk);
    }

    /** A step that was cut short has lost nothing, and gives the same result when it is taken again. Returns the store after a whole one. */
    private static SwarmStore atEachWrite(LocalSwarmRecords book, Step step, String expected) throws IOException {
        for (int writes = 0; ; writes++) {
            var store = new SwarmStore(Books.copy(book).store());
            var disk = new WriteFaultInjector(store.path(), writes);
            try (disk) {
                step.take(store);
            } catch (IOException full) {
                assertTrue(disk.hasStruck(), full::toString);
                assertEquals(Books.contents(book), contents(store));
                step.take(store);
            }
            assertEquals(expected, contents(store));
            if (!disk.hasStruck()) {
                assertTrue(writes > 0);
                return store;
            }
        }
    }

    private static String contents(SwarmStore store) throws IOException {
        return LocalSwarmRecords.open(store.path()).map(Books::contents).orElse("no swarm");
    }

    private static LocalSwarmRecords open(SwarmStore store) throws IOException {
        return LocalSwarmRecords.open(store.path()).orElseThrow();
    }

    @Test
    void anOldInvitationUndoesNothingNotEvenAfterLeaving() throws IOException {
        Books.appoint(desk, laptop);
        new PeopleKeys(laptop.people()).remove("Ann", "");
        Books.addModel(laptop, "tutor");
        assertTrue(open(atEachWrite(laptop, store -> store.admitted(desk.machine(), firstAnswer), "Ben tales tutor"))
                .isAdministrator());
        SwarmStore left = atEachWrite(laptop, store -> open(store).end(), "no swarm");
        Books.meet(left.admitted(desk.machine(), firstAnswer), desk);
        assertEquals("Ben tales tutor", Books.contents(desk));
    }

    @Test
    void aMachineThatKnowsOfItsRemovalIsNotTalkedOutOfIt() throws IOException {
        new Administrator(desk).remove("laptop");
        Books.meet(laptop, desk);
        laptop.end();
        assertThrows(IOException.class, () -> new SwarmStore(laptop.store()).admitted(desk.machine(), firstAnswer));
    }

    @Test
    void anOwnSwarmComesBackUntilItIsForgotten() throws IOException {
        LocalSwarmRecords club = Books.found(directory.resolve("club"));
        MembershipFrame.Admitted answer = Books.admit(club, desk.store(), 7);
        SwarmStore store = atEachWrite(desk, each -> each.admitted(club.machine(), answer), "");
        open(store).end();
        store.resume(store.resumable().orElseThrow());
        assertEquals("Ann Ben tales", contents(store));
        assertEquals(1, store.aside().size());
        store.forget(store.aside().getFirst());
        assertEquals(List.of(), store.aside());
        assertEquals("Ann Ben tales", contents(store));
    }

    @Test
    void aFollowerHandsInRemovalsAndModelsButNoKeys() throws IOException {
        new PeopleKeys(desk.people()).set("Ben", new PeopleKeys.Rights(true, null));
        Books.meet(laptop, desk);
        new PeopleKeys(desk.people()).set("Ben", new PeopleKeys.Rights(false, null));
        new PeopleKeys(desk.people()).remove("Ann", "");
        Books.addPerson(desk, "Eve");
        Books.addModel(desk, "tutor");
        Books.removeModel(desk, "tales");
        LocalSwarmRecords attic = Books.join(desk, directory.resolve("attic"), 2);

        LocalSwarmRecords founder =
                open(atEachWrite(laptop, store -> store.foundSuccessor(Books.CHARTER), "Ann Ben tales"));
        for (LocalSwarmRecords each : List.of(
                Books.join(founder, attic.store(), 3), founder, Books.join(founder, directory.resolve("new"), 4))) {
            assertEquals("Ben tutor", Books.contents(each));
            assertFalse(each.people().all().named("Ben").getFirst().mayManage());
        }
    }

    @Test
    void aRemovedOwnerKeepsItsModelsAndAdmitsNoFormerMember() throws IOException {
        Books.appoint(desk, laptop);
        new Administrator(laptop).remove("desk");
        Books.meet(desk, laptop);
        desk.end();
        assertEquals(Optional.empty(), new SwarmStore(desk.store()).resumable());
        LocalSwarmRecords anew = Books.found(desk.store());
        assertEquals("tales", Books.contents(anew));
        assertThrows(
                PeerRefusedException.class,
                () -> anew.admission()
                        .judge(laptop.machine(), laptop.admission().membership()));
    }

    @Test
    void theRecordsOfAnEarlierVersionMoveUnderTheirSwarmsId() throws IOException {
        Files.move(
                desk.folder().resolve("people.json"),
                desk.store().resolve("people.json"),
                StandardCopyOption.REPLACE_EXISTING);
        Files.move(
                desk.folder().resolve("models"),
                Files.createDirectory(desk.store().resolve("models")).resolve("list"));
        SwarmStore store = atEachWrite(desk, SwarmStore::migrate, "Ann Ben tales");
        assertFalse(Files.exists(store.path().resolve("models/list")));
        open(store).end();
        assertEquals("Ann Ben tales", Books.contents(store.resumable().orElseThrow()));
    }

    @Test
    void aChangeThatCannotBeSavedIsRefused() throws IOException {
        atEachWrite(desk, store -> Books.addModel(open(store), "tutor"), "Ann Ben tales tutor");
        atEachWrite(desk, store -> Books.addPerson(open(store), "Cleo"), "Ann Ben Cleo tales");
    }

    @Test
    void aBackupWithdrawsItsInvitationsOnceItKnowsThatItIsOne() throws IOException {
        new Administrator(desk).invite(Right.ASK, Duration.ofDays(1), 1, false);
        LocalSwarmRecords backup = Books.copy(desk);
        Books.meet(backup, laptop);
        assertFalse(backup.rosters.ledger().entries().getFirst().withdrawn());
        Books.meet(backup, Books.join(desk, directory.resolve("attic"), 2));
        assertTrue(backup.rosters.ledger().entries().getFirst().withdrawn());
    }

    @Test
    void theNextSwarmCannotAskForTheRecordsOfTheLast() throws IOException {
        LocalSwarmRecords club = Books.found(directory.resolve("club"));
        LocalSwarmRecords moved = Books.join(club, laptop.store(), 7);
        var asked = new HashMap<String, RecordUpdate.Told>();
        moved.records().keySet().stream()
                .filter(name -> name.contains("/"))
                .forEach(name -> asked.put(name, new RecordUpdate.Told(Hash256.ZERO, ByteBuffer.allocate(0))));
        var exchange = new RecordExchange(null, moved);
        assertTrue(exchange.news(desk.self(), asked).hasOffers());
        assertFalse(exchange.news(club.self(), asked).hasOffers());
        assertEquals("", Books.contents(new SwarmStore(moved.store()).foundSuccessor(Books.CHARTER)));
    }
}
