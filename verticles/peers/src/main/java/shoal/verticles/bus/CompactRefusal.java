package shoal.verticles.bus;

import com.hazelcast.internal.serialization.impl.compact.Schema;
import com.hazelcast.internal.serialization.impl.compact.SchemaService;

/**
 * Turns Hazelcast's Compact serialisation off, which the bus never uses. That format fills the fields of any class that it is told,
 * Hazelcast's internal ones too (CVE-2026-107726), and {@link DeserializationAllowList} must admit those. Hazelcast has no setting for
 * this, but asks for a record's schema before it reads or writes anything of the record.
 */
final class CompactRefusal implements SchemaService {
    @Override
    public Schema get(long schemaId) {
        throw refusal();
    }

    @Override
    public void put(Schema schema) {
        throw refusal();
    }

    @Override
    public void putLocal(Schema schema) {
        throw refusal();
    }

    private static SecurityException refusal() {
        return new SecurityException("the event bus takes no Compact records");
    }
}
