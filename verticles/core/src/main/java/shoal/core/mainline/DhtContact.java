package shoal.core.mainline;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;

/** Another node of the DHT. */
record DhtContact(Hash160 id, PeerAddress address) {
    /** Twice what an answer should have. */
    private static final int MAX_LISTED = 16;

    /** Reads the compact node info of {@code nodes} or {@code nodes6}. */
    static List<DhtContact> parse(String latin1, boolean v6) {
        int size = Hash160.SIZE_BYTES + (v6 ? PeerAddress.V6_BYTES : PeerAddress.V4_BYTES);
        var contacts = new ArrayList<DhtContact>();
        for (int at = 0; at + size <= latin1.length() && contacts.size() < MAX_LISTED; at += size) {
            int split = at + Hash160.SIZE_BYTES;
            contacts.add(new DhtContact(
                    Hash160.ofLatin1(latin1.substring(at, split)),
                    new PeerAddress(latin1.substring(split, at + size))));
        }
        return contacts;
    }

    static String compact(List<DhtContact> contacts) {
        return contacts.stream()
                .map(contact -> contact.id.toLatin1() + contact.address.compact())
                .collect(Collectors.joining());
    }

    /** What counts as one machine. On a local network each port does, since several clients there are no attack. */
    static String machine(PeerAddress address) {
        return address.isLocal() ? address.compact() : address.subscriber();
    }

    boolean isSecure() {
        return NodeIds.fits(id, address);
    }
}
