package shoal.core.tracker;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;

/** What a tracker answers to an announce. */
public sealed interface AnnounceReply {
    int MAX_PEERS = 500;
    int MAX_TRACKER_ID = 256;

    /** The tracker works, and does not take this announce. */
    record Refusal(String reason) implements AnnounceReply {
        public Refusal {
            reason = Bounds.printable(reason);
        }
    }

    /**
     * @param intervalSeconds 0 if the tracker names none, as with minIntervalSeconds
     * @param warning empty for none, as with trackerId
     */
    record Peers(List<Endpoint> peers, long intervalSeconds, long minIntervalSeconds, String warning, String trackerId)
            implements AnnounceReply {
        public Peers {
            peers = peers.stream().distinct().limit(MAX_PEERS).toList();
            warning = Bounds.printable(warning);
        }
    }

    /** Reads the body of an HTTP answer: compact (BEP 23), a list of dictionaries (BEP 3), peers6 (BEP 7). @throws MalformedException otherwise */
    static AnnounceReply parse(byte[] body) {
        if (body.length == 0
                || body[0] != 'd'
                || !(Bencode.parsePrefix(body, 0).value() instanceof Bencode.Dict reply)) {
            throw new MalformedException("the answer is no bencoded dictionary");
        }
        if (reply.get("failure reason") != null) {
            return new Refusal(words(reply.get("failure reason")));
        }
        if (Stream.of("peers", "peers6", "interval").allMatch(key -> reply.get(key) == null)) {
            throw new MalformedException("the answer has neither peers nor an interval");
        }
        var peers = new ArrayList<>(peers(reply.get("peers"), PeerAddress.V4_BYTES));
        peers.addAll(peers(reply.get("peers6"), PeerAddress.V6_BYTES));
        return new Peers(
                peers,
                reply.get("interval") instanceof Bencode.Int(long seconds) ? seconds : 0,
                reply.get("min interval") instanceof Bencode.Int(long seconds) ? seconds : 0,
                words(reply.get("warning message")),
                reply.get("tracker id") instanceof Bencode.Bytes(String id) && id.length() <= MAX_TRACKER_ID ? id : "");
    }

    /** The usable addresses of a compact list. An entry that is cut off is left out, since some trackers append a line break. */
    static List<Endpoint> compactPeers(String latin1, int bytesEach) {
        return PeerAddress.list(latin1.substring(0, latin1.length() / bytesEach * bytesEach), bytesEach).stream()
                .filter(peer -> peer.isUnicast() && peer.port() != AnnounceRequest.NO_PORT)
                .map(PeerAddress::toEndpoint)
                .toList();
    }

    private static List<Endpoint> peers(@Nullable Bencode value, int bytesEach) {
        if (value instanceof Bencode.Items(List<Bencode> entries)) {
            return entries.stream().flatMap(AnnounceReply::described).toList();
        }
        return value instanceof Bencode.Bytes(String compact) ? compactPeers(compact, bytesEach) : List.of();
    }

    private static Stream<Endpoint> described(Bencode entry) {
        return entry instanceof Bencode.Dict peer
                        && peer.get("ip") instanceof Bencode.Bytes(String host)
                        && host.matches("[\\w.:-]{1,253}")
                        && peer.get("port") instanceof Bencode.Int(long port)
                        && port > AnnounceRequest.NO_PORT
                        && port <= 65_535
                ? Stream.of(new Endpoint(host, (int) port))
                : Stream.of();
    }

    private static String words(@Nullable Bencode value) {
        return value instanceof Bencode.Bytes bytes ? Objects.requireNonNullElse(bytes.text(), bytes.latin1()) : "";
    }
}
