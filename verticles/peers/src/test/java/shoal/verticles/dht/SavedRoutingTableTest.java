package shoal.verticles.dht;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.dht.Dht;
import shoal.verticles.pieces.CapturedLog;

class SavedRoutingTableTest {
    private static final List<Endpoint> BOOTSTRAP = List.of(new Endpoint("rendezvous.example", 51820));

    @TempDir
    Path store;

    @Test
    void isReadAgainOnlyInItsOwnSwarm() throws IOException {
        read().with(contacts(0, 3), 100).write();
        assertEquals(contacts(0, 3), read().contacts());
        assertEquals(
                List.of(), SavedRoutingTable.read(store, "other", BOOTSTRAP).contacts());
        assertEquals(
                List.of(),
                SavedRoutingTable.read(store, "c", List.of(new Endpoint("elsewhere", 1)))
                        .contacts());

        SavedRoutingTable.read(store, "c", List.of()).with(contacts(0, 4), 100).write();
        assertEquals(contacts(0, 4), read().contacts(), "a start without a bootstrap keeps the swarm's");
    }

    @Test
    void keepsLostContactsForThirtyDaysWhileThereIsRoom() {
        SavedRoutingTable table = read().with(contacts(1, 3), 100);
        assertSame(table, table.with(contacts(1, 2), 100));
        assertSame(table, table.with(List.of(), 500));
        assertEquals(contacts(0, 3), table.with(contacts(0, 1), 130).contacts());
        assertEquals(contacts(0, 1), table.with(contacts(0, 1), 131).contacts());
        List<Contact> many = contacts(10, 10 + Dht.MAX_REMEMBERED);
        assertEquals(many, table.with(many, 100).contacts());
    }

    @Test
    void aDamagedFileIsPassedOverWithAWarning() throws IOException {
        read().with(contacts(0, 3), 100).write();
        Path file = store.resolve("contacts.txt");
        String sound = Files.readString(file);
        String last = sound.lines().toList().getLast() + "\n";
        for (String damaged : List.of(
                "",
                "\0\0\0\n",
                sound.substring(0, sound.length() - 2),
                sound + "\n",
                sound + last.substring(0, 68) + "\n",
                sound.replace(" 100 ", " x "),
                sound.replace(":7000", ":70000"),
                sound + last.repeat(100_000))) {
            Files.writeString(file, damaged);
            try (var log = new CapturedLog()) {
                assertEquals(List.of(), read().contacts());
                log.awaitLine(".*contacts.txt is damaged.*");
            }
        }
    }

    private SavedRoutingTable read() {
        return SavedRoutingTable.read(store, "c", BOOTSTRAP);
    }

    private static List<Contact> contacts(int from, int to) {
        return IntStream.range(from, to)
                .mapToObj(i -> new Contact(
                        NodeId.ofPublicKey(new byte[] {(byte) i}),
                        List.of(new Endpoint("10.0.0." + i, 7000), new Endpoint("fd00::1", 7000))))
                .toList();
    }
}
