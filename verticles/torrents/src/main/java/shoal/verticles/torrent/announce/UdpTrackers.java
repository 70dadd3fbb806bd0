package shoal.verticles.torrent.announce;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.PeerAddress;
import shoal.core.tracker.AnnounceReply;
import shoal.core.tracker.AnnounceRequest;
import shoal.core.tracker.UdpAnnounce;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.udp.UdpSocket;

/** Announces by UDP, from a socket that is opened when the first such tracker is named. */
final class UdpTrackers implements TrackerTransport {
    private record Key(PeerAddress tracker, int transaction) {}

    private final Context context;
    private final SecureRandom random = new SecureRandom();
    private final Map<Key, StateMachineDriver<UdpAnnounce.Input, UdpAnnounce.Effect>> running = new HashMap<>();

    /** Which of a name's addresses is asked. It moves on when one stays silent. */
    private final Map<Endpoint, Integer> choices = new HashMap<>();

    private @Nullable UdpSocket socket;

    UdpTrackers(Context context) {
        this.context = context;
    }

    @Override
    public Future<AnnounceReply> announce(URI tracker, AnnounceRequest request) {
        try {
            UdpSocket from = open();
            var named = new Endpoint(tracker.getHost().replaceAll("[\\[\\]]", ""), tracker.getPort());
            int choice = choices.getOrDefault(named, 0);
            return from.resolve(named)
                    .compose(addresses -> exchange(from, addresses.get(choice % addresses.size()), tracker, request))
                    .onFailure(_ -> choices.put(named, choice + 1));
        } catch (IOException | IllegalArgumentException failure) {
            return Future.failedFuture(failure);
        }
    }

    private UdpSocket open() throws IOException {
        if (socket == null) {
            socket = new UdpSocket(context, new InetSocketAddress(0));
            socket.add((from, datagram) -> {
                var exchange = running.get(new Key(from, UdpAnnounce.transactionOf(datagram)));
                if (exchange != null) {
                    exchange.feed(new UdpAnnounce.Received(datagram));
                }
            });
        }
        return socket;
    }

    private Future<AnnounceReply> exchange(UdpSocket from, PeerAddress to, URI tracker, AnnounceRequest request) {
        Promise<AnnounceReply> reply = Promise.promise();
        var key = new Key(to, random.nextInt());
        var machine = new UdpAnnounce(tracker, request, key.transaction, to.isV6());
        var driver = new StateMachineDriver<>(context.owner(), machine, new UdpAnnounce.Tick(), effect -> {
            switch (effect) {
                case UdpAnnounce.Send(ByteBuffer datagram) -> from.send(to, datagram);
                case UdpAnnounce.Replied(AnnounceReply said) -> reply.complete(TrackerTransport.believed(said, to));
                case UdpAnnounce.TimedOut _ -> reply.fail("it does not answer");
            }
        });
        running.put(key, driver);
        driver.feed(new UdpAnnounce.Tick());
        return reply.future().andThen(_ -> {
            running.remove(key);
            driver.stop();
        });
    }

    @Override
    public void close() {
        running.values().forEach(StateMachineDriver::stop);
        if (socket != null) {
            socket.close();
        }
    }
}
