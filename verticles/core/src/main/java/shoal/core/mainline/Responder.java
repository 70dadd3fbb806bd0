package shoal.core.mainline;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.Throttle;
import shoal.codec.metainfo.Bencode;

/** Answers the queries of other nodes. Its rates are bounded, since a query's sender may be forged to have a victim flooded. */
final class Responder {
    static final int REPLIES_PER_SECOND = 100;
    static final int REPLIES_PER_SECOND_TO_ONE = 5;
    static final int BURST_SECONDS = 8;

    /** A signature takes about a millisecond to check. */
    private static final int PUTS_PER_SECOND = 10;

    private static final long TOKEN_PERIOD_NANOS = 300_000_000_000L;
    private static final int TOKEN_BYTES = 8;

    private final Map<Boolean, NodeTable> tables;
    private final RandomGenerator random;
    private final Hash160 secret;
    private final PeerStore peers = new PeerStore();
    private final ItemStore items = new ItemStore();
    private final Throttle<String> toOne =
            new Throttle<>(REPLIES_PER_SECOND_TO_ONE, BURST_SECONDS * REPLIES_PER_SECOND_TO_ONE);
    private final Throttle<String> toAll = new Throttle<>(REPLIES_PER_SECOND, BURST_SECONDS * REPLIES_PER_SECOND);
    private final Throttle<String> puts = new Throttle<>(PUTS_PER_SECOND, PUTS_PER_SECOND);

    /** @param tables by whether they are of IPv6 */
    Responder(Map<Boolean, NodeTable> tables, RandomGenerator random) {
        this.tables = tables;
        this.random = random;
        secret = NodeIds.random(random);
    }

    /** Null if the query is beyond the rates. */
    @Nullable Krpc answer(Krpc.Query query, PeerAddress from, Hash160 self, long nowNanos) {
        if (!toOne.allows(DhtContact.machine(from), nowNanos) || !toAll.allows("", nowNanos)) {
            return null;
        }
        try {
            Krpc.id(query.arguments(), "id");
            var values = new HashMap<String, Bencode>(Map.of("id", Krpc.bytes(self)));
            fill(values, query, from, nowNanos);
            return new Krpc.Reply(query.transaction(), Bencode.Dict.of(values), from);
        } catch (MalformedException wrong) {
            return new Krpc.Failure(query.transaction(), 203, String.valueOf(wrong.getMessage()));
        } catch (Krpc.RefusedException refused) {
            return new Krpc.Failure(query.transaction(), refused.code, String.valueOf(refused.getMessage()));
        }
    }

    List<PeerAddress> peersOf(Hash160 infoHash, long nowNanos) {
        return peers.live(infoHash, nowNanos).toList();
    }

    private void fill(Map<String, Bencode> values, Krpc.Query query, PeerAddress from, long nowNanos) {
        Bencode.Dict arguments = query.arguments();
        long period = nowNanos / TOKEN_PERIOD_NANOS;
        switch (query.method()) {
            case "ping" -> {}
            case "find_node" -> putNodes(values, Krpc.id(arguments, "target"), arguments, from);
            case "get_peers" -> {
                Hash160 infoHash = Krpc.id(arguments, "info_hash");
                putNodes(values, infoHash, arguments, from);
                values.put("token", new Bencode.Bytes(token(from, period)));
                List<PeerAddress> known = peers.get(infoHash, from, nowNanos, random);
                if (!known.isEmpty()) {
                    values.put(
                            "values",
                            Krpc.list(known.stream().map(PeerAddress::compact).toList()));
                }
            }
            case "announce_peer" -> {
                checkToken(arguments, from, period);
                int port = Krpc.isSet(arguments, "implied_port")
                        ? from.port()
                        : (int) arguments.requiredInt("port", 1, 65_535);
                peers.put(Krpc.id(arguments, "info_hash"), from.withPort(port), nowNanos);
            }
            case "get" -> {
                Hash160 target = Krpc.id(arguments, "target");
                putNodes(values, target, arguments, from);
                values.put("token", new Bencode.Bytes(token(from, period)));
                values.putAll(items.get(target, arguments, nowNanos));
            }
            case "put" -> {
                checkToken(arguments, from, period);
                if (arguments.get("k") != null && !puts.allows("", nowNanos)) {
                    throw new Krpc.RefusedException(202, "too many puts");
                }
                items.put(arguments, nowNanos);
            }
            default -> { // By convention a later kind of lookup passes through nodes that do not know it.
                String key = arguments.get("target") != null ? "target" : "info_hash";
                if (arguments.get(key) == null) {
                    throw new Krpc.RefusedException(204, "unknown method");
                }
                putNodes(values, Krpc.id(arguments, key), arguments, from);
            }
        }
    }

    private void putNodes(Map<String, Bencode> values, Hash160 target, Bencode.Dict arguments, PeerAddress from) {
        List<String> wanted = Krpc.texts(arguments, "want");
        tables.forEach((v6, table) -> {
            if (wanted.isEmpty() ? v6 == from.isV6() : wanted.contains(v6 ? "n6" : "n4")) {
                List<DhtContact> closest = table.closest(target, NodeTable.K + 1, false).stream()
                        .filter(contact -> !contact.address().equals(from) && from.mayShare(contact.address()))
                        .limit(NodeTable.K)
                        .toList();
                values.put(Krpc.nodesKey(v6), new Bencode.Bytes(DhtContact.compact(closest)));
            }
        });
    }

    /** A token proves that the sender receives at its address. It holds for five to ten minutes. */
    private void checkToken(Bencode.Dict arguments, PeerAddress from, long period) {
        String shown = Krpc.text(arguments, "token");
        if (!shown.equals(token(from, period)) && !shown.equals(token(from, period - 1))) {
            throw new MalformedException("the token is wrong or has expired");
        }
    }

    private String token(PeerAddress from, long period) {
        byte[] input = new ByteWriter()
                .putBytes(secret.toBytes())
                .putLong(period)
                .putBytes(from.ip())
                .toBytes();
        return Hash160.sha1(input).toLatin1().substring(0, TOKEN_BYTES);
    }
}
