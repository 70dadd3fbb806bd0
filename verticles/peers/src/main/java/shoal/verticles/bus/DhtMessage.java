package shoal.verticles.bus;

import java.util.List;
import shoal.codec.base.Hash256;
import shoal.codec.wire.SignedRecord;

/** The messages within a process about the DHT's provider records. */
public interface DhtMessage {
    /** Asks the DHT for a key's providers. */
    record FindProviders(Hash256 key) {}

    record ProvidersFound(List<SignedRecord> records) {}

    /** Tell the DHT that this node provides a key no longer. */
    record Withdraw(Hash256 key) {}

    /** Tell the DHT that this node provides a key, and go on telling it. */
    record Announce(Hash256 key, byte[] payload) {}
}
