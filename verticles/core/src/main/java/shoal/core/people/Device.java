package shoal.core.people;

import java.util.Comparator;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.Varint;
import shoal.core.member.Member;

/**
 * A person's key, or the link that will become one. Both have the same id, so a link never gives two keys.
 *
 * @param hash the SHA-256 of the key, or of the link's ticket
 * @param linkUntil in seconds since the epoch; 0 for a key
 * @param addedAt in seconds since the epoch; 0 if that was not recorded
 * @param addedOn the name of the machine that has made the secret; empty likewise
 */
public record Device(long id, long person, String name, Hash256 hash, long linkUntil, long addedAt, String addedOn) {
    static final Comparator<Device> PRECEDENCE = Comparator.comparing(Device::isKey)
            .thenComparing(Device::hash)
            .thenComparingLong(Device::person)
            .thenComparingLong(Device::linkUntil)
            .thenComparing(Device::name)
            .thenComparingLong(Device::addedAt)
            .thenComparing(Device::addedOn);

    public Device {
        Member.requireName(name);
        if (!addedOn.isEmpty()) {
            Member.requireName(addedOn);
        }
    }

    /** One of unknown origin. */
    public Device(long id, long person, String name, Hash256 hash, long linkUntil) {
        this(id, person, name, hash, linkUntil, 0, "");
    }

    public boolean isKey() {
        return linkUntil == 0;
    }

    void write(ByteWriter out) {
        out.putLong(id).putLong(person).putText(name).putHash(hash).putVarint(linkUntil);
    }

    static Device read(ByteCursor in) {
        return new Device(
                in.readLong("device"),
                in.readLong("person"),
                in.readText("name", Member.MAX_NAME_BYTES),
                in.readHash("hash"),
                in.readVarint("end of the link", 0, Varint.MAX));
    }

    void writeLaterFields(ByteWriter out) {
        out.putVarint(addedAt).putText(addedOn);
    }

    Device readLaterFields(ByteCursor in) {
        return new Device(
                id,
                person,
                name,
                hash,
                linkUntil,
                in.readVarint("time of a device", 0, Varint.MAX),
                in.readText("machine", Member.MAX_NAME_BYTES));
    }
}
