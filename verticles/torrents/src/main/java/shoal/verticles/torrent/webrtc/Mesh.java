package shoal.verticles.torrent.webrtc;

import io.vertx.core.Future;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import shoal.codec.base.Hash160;
import shoal.verticles.torrent.spi.Swarm;

/** Turns one swarm's offers and answers into connections: at most one for each peer, whichever tracker it came by. */
final class Mesh {
    private static final int MAX_OFFERS = 5;
    private static final int OFFER_ID_BYTES = 10;
    private static final SecureRandom RANDOM = new SecureRandom();

    /** @param id 20 characters, as webtorrent wants it */
    record Offer(String id, String sdp) {}

    private final Tabs tabs;
    private final Swarm swarm;
    private final Map<Hash160, TabLink> peers = new HashMap<>();
    private final Map<String, TabLink> offers = new HashMap<>();

    Mesh(Tabs tabs, Swarm swarm) {
        this.tabs = tabs;
        this.swarm = swarm;
    }

    /** Makes offers for those of so many peers that are not connected, as far as there is room. */
    Future<List<Offer>> offer(int others) {
        int count = Math.min(Math.min(MAX_OFFERS, others - peers.size()), Math.min(room(), tabs.roomForOffers()));
        var made = new ArrayList<Future<Offer>>();
        for (int i = 0; i < count; i++) {
            var random = new byte[OFFER_ID_BYTES];
            RANDOM.nextBytes(random);
            String id = HexFormat.of().formatHex(random);
            var link = new TabLink(tabs, swarm, true);
            offers.put(id, link);
            link.onClose(_ -> offers.remove(id));
            made.add(link.offer().map(sdp -> new Offer(id, sdp)));
        }
        return Future.join(made)
                .transform(_ -> Future.succeededFuture(made.stream()
                        .filter(Future::succeeded)
                        .map(Future::result)
                        .toList()));
    }

    /** @param reply gets the answer, unless the peer is not wanted */
    void offered(Hash160 from, String sdp, Consumer<String> reply) {
        if (!peers.containsKey(from) && room() > 0 && tabs.room() > 0) {
            var link = new TabLink(tabs, swarm, false);
            keep(from, link);
            link.answer(from, sdp).onSuccess(reply::accept);
        }
    }

    void answered(Hash160 from, String offerId, String sdp) {
        TabLink link = offers.remove(offerId);
        if (link == null) {
            return;
        }
        TabLink other = peers.get(from);
        // Where two peers have answered each other, both keep the offer of the smaller id.
        if (other != null
                && (other.isOpen() || other.isInitiator() || swarm.peerId().compareTo(from) > 0)) {
            link.close("there is another connection");
            return;
        }
        if (other != null) {
            other.close("there is another connection");
        }
        keep(from, link);
        link.accept(from, sdp);
    }

    void close() {
        List.copyOf(offers.values()).forEach(link -> link.close("the file is no longer shared"));
        List.copyOf(peers.values()).forEach(link -> link.close("the file is no longer shared"));
    }

    private int room() {
        return swarm.room()
                - (int) peers.values().stream().filter(link -> !link.isOpen()).count();
    }

    private void keep(Hash160 from, TabLink link) {
        peers.put(from, link);
        link.onClose(_ -> peers.remove(from, link));
    }
}
