package shoal.verticles.tracker;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;
import shoal.core.tracker.AnnounceEvent;
import shoal.core.tracker.Tracker;
import shoal.core.tracker.TrackerQuery;
import shoal.verticles.config.Profile;

/**
 * Translates between one HTTP announce or scrape and the {@link Tracker} (BEP 3, 7, 23, 24, 48).
 *
 * @param seeder the address at which this client reaches the tracker's own seeder, without the port; null if it does not
 */
record HttpProtocol(
        HttpServerResponse response,
        TrackerQuery query,
        Profile.Tracker settings,
        @Nullable PeerAddress seeder) {
    private static final int USUAL_PEERS = 50;

    /** The keys ip, ipv4 and ipv6 are ignored, since they would let any client send a swarm to another's address. */
    Tracker.Input announce(Tracker.Client client) {
        long port = query.number("port", -1);
        long wanted = query.number("numwant", -1);
        var announce = new Tracker.Announce(
                client,
                query.id("info_hash"),
                query.id("peer_id"),
                AnnounceEvent.parse(query.text("event")),
                query.number("left", -1) == 0,
                (int) port,
                wanted < 0 ? USUAL_PEERS : (int) Math.min(wanted, Tracker.MAX_PEERS_TOLD),
                List.of());
        if (port < 0 || port > 65_535) {
            throw new MalformedException("port must be a number of 0 to 65535");
        }
        query.text("compact"); // A wrong escape must fail here, before the peer is entered.
        return announce;
    }

    Tracker.Input scrape(Tracker.Client client) {
        return new Tracker.Scrape(client, query.ids("info_hash"));
    }

    void tell(Tracker.Effect effect) {
        switch (effect) {
            case Tracker.Announced announced -> send(announced(announced));
            case Tracker.Scraped scraped ->
                send(Map.of(
                        "files",
                        Bencode.Dict.of(scraped.files().entrySet().stream()
                                .collect(Collectors.toMap(
                                        file -> file.getKey().toLatin1(),
                                        file -> Bencode.Dict.of(counts(file.getValue())))))));
            case Tracker.Refused refused -> refuse(refused.reason());
            case Tracker.Offered _, Tracker.Answered _, Tracker.Undelivered _ ->
                throw new IllegalStateException("HTTP cannot carry " + effect);
        }
    }

    /** The status is 200, because clients show the reason only then. */
    void refuse(String reason) {
        send(Map.of("failure reason", Bencode.Bytes.ofText(reason)));
    }

    private Map<String, Bencode> announced(Tracker.Announced announced) {
        Map<String, Bencode> reply = counts(announced.counts());
        reply.put("interval", new Bencode.Int(settings.intervalSeconds()));
        reply.put("min interval", new Bencode.Int(settings.shortestIntervalSeconds()));
        reply.put("external ip", Bencode.Bytes.of(announced.to().address().ip()));
        List<Tracker.Listed> peers = announced.peers().stream()
                .filter(peer -> !peer.own() || seeder != null)
                .map(peer -> peer.own() && seeder != null
                        ? new Tracker.Listed(
                                peer.peerId(), seeder.withPort(peer.address().port()), true)
                        : peer)
                .toList();
        if (query.text("compact").equals("0")) {
            reply.put(
                    "peers",
                    new Bencode.Items(
                            peers.stream().map(HttpProtocol::described).toList()));
        } else {
            reply.put("peers", compact(peers, false));
            if (peers.stream().anyMatch(peer -> peer.address().isV6())) {
                reply.put("peers6", compact(peers, true));
            }
        }
        return reply;
    }

    private static Bencode described(Tracker.Listed peer) {
        return Bencode.Dict.of(Map.of(
                "peer id", new Bencode.Bytes(peer.peerId().toLatin1()),
                "ip", new Bencode.Bytes(peer.address().host()),
                "port", new Bencode.Int(peer.address().port())));
    }

    private static Bencode compact(List<Tracker.Listed> peers, boolean v6) {
        return new Bencode.Bytes(peers.stream()
                .map(Tracker.Listed::address)
                .filter(address -> address.isV6() == v6)
                .map(PeerAddress::compact)
                .collect(Collectors.joining()));
    }

    private static Map<String, Bencode> counts(Tracker.Counts counts) {
        return new HashMap<>(Map.of(
                "complete", new Bencode.Int(counts.complete()),
                "incomplete", new Bencode.Int(counts.incomplete()),
                "downloaded", new Bencode.Int(counts.downloaded())));
    }

    private void send(Map<String, Bencode> reply) {
        response.putHeader("Content-Type", "text/plain")
                .putHeader("Cache-Control", "no-store")
                .end(Buffer.buffer(Bencode.Dict.of(reply).encode()));
    }
}
