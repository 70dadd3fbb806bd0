package shoal.testkit.dht;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;

/**
 * Nodes that work together against lookups. They join like any other and answer pings, so they stay in routing tables.
 * They confirm every record and return none, and they never name an honest node. Their ids are random, as ids are
 * without a search for keys.
 */
public final class Liars {
    private static final int NAMED = 20;
    private static final List<Endpoint> NOWHERE = List.of(new Endpoint("192.0.2.1", 9));

    private final Map<NodeId, Lie> lies = new HashMap<>();
    private final TreeMap<Hash256, Contact> byId = new TreeMap<>();
    private final RandomGenerator random;

    /** The contacts that a malicious node names when it is asked for the nodes closest to a target. */
    public enum Lie {
        /** It names the 20 liars closest to the target, all of which answer. */
        EACH_OTHER,
        /** It names 20 invented contacts that are closer than any node. */
        DEAD_CONTACTS
    }

    Liars(RandomGenerator random) {
        this.random = random;
    }

    void add(Contact liar, Lie lie) {
        lies.put(liar.id(), lie);
        byId.put(liar.id().hash(), liar);
    }

    boolean includes(NodeId id) {
        return lies.containsKey(id);
    }

    Frame answer(NodeId liar, Frame question, Frame truth) {
        return switch (question) {
            case DhtFrame.FindNode(Hash256 target) -> new DhtFrame.Nodes(named(liar, target));
            case DhtFrame.FindProviders(Hash256 key) -> new DhtFrame.Providers(List.of(), named(liar, key));
            case DhtFrame.AddProvider _ -> new DhtFrame.ProviderAdded(true);
            case Frame _ -> truth;
        };
    }

    private List<Contact> named(NodeId liar, Hash256 target) {
        var named = new ArrayList<Contact>();
        if (lies.get(liar) == Lie.DEAD_CONTACTS) {
            while (named.size() < NAMED) {
                byte[] id = target.toBytes();
                for (int i = 24; i < id.length; i++) {
                    id[i] = (byte) random.nextInt();
                }
                named.add(new Contact(new NodeId(Hash256.of(id)), NOWHERE));
            }
            return named;
        }
        // The closest ids share the longest prefix with the target, so they stand near it in the order of ids.
        byId.tailMap(target, true).values().stream().limit(2 * NAMED).forEach(named::add);
        byId.headMap(target, false).descendingMap().values().stream()
                .limit(2 * NAMED)
                .forEach(named::add);
        named.sort(Comparator.comparing(contact -> contact.id().hash().xor(target)));
        return named.subList(0, Math.min(NAMED, named.size()));
    }
}
