package shoal.verticles.dht;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;

/** Writes and reads the saved routing table of a sample store. */
public final class SampleContacts {
    public static final List<Contact> ALL =
            List.of(new Contact(NodeId.parse("ab".repeat(32)), List.of(new Endpoint("192.0.2.1", 51820))));

    private SampleContacts() {}

    public static void write(Path store) throws IOException {
        SavedRoutingTable.read(store, "shoal", List.of()).with(ALL, 20_000).write();
    }

    public static List<Contact> read(Path store) {
        return SavedRoutingTable.read(store, "shoal", List.of()).contacts();
    }
}
