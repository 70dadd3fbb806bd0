package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;

/** A frame of the DHT. */
public sealed interface DhtFrame extends Frame {
    /** Are you there? */
    record Ping() implements DhtFrame {}

    /** I am. */
    record Pong() implements DhtFrame {}

    /** Asks for the contacts closest to a target (Kademlia paper, section 2.3). */
    record FindNode(Hash256 target) implements DhtFrame {}

    /** The closest contacts that the answerer knows, closest first. */
    record Nodes(List<Contact> contacts) implements DhtFrame {
        public Nodes {
            requireRange("contacts", contacts.size(), 0, MAX_CONTACTS);
            contacts = List.copyOf(contacts);
        }
    }

    /** Asks for the providers of a key. */
    record FindProviders(Hash256 key) implements DhtFrame {}

    /** The records under the key, and contacts closer to it. */
    record Providers(List<SignedRecord> records, List<Contact> closer) implements DhtFrame {
        public Providers {
            requireRange("records", records.size(), 0, MAX_RECORDS);
            requireRange("contacts", closer.size(), 0, MAX_CONTACTS);
            records = List.copyOf(records);
            closer = List.copyOf(closer);
        }
    }

    /** Asks to keep a record until it expires. */
    record AddProvider(SignedRecord record) implements DhtFrame {}

    /** Whether the record is kept now. */
    record ProviderAdded(boolean kept) implements DhtFrame {}
}
