package shoal.verticles.torrent.announce;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.core.tracker.AnnounceReply;
import shoal.core.tracker.AnnounceRequest;
import shoal.verticles.torrent.spi.Hearsay;
import shoal.verticles.web.HttpDownloadClient;
import shoal.verticles.web.HttpDownloadResponse;

/** Announces by HTTP and HTTPS. Each request blocks a virtual thread, so dead trackers take no worker from hashing. */
final class HttpTrackers implements TrackerTransport {
    private static final Duration SILENCE = Duration.ofSeconds(15);
    private static final long WHOLE_REQUEST_MILLIS = 45_000;
    private static final int MAX_BODY_BYTES = 256 << 10;
    private static final int REQUESTS_PER_TRACKER = 4;

    private final Context context;
    private final HttpDownloadClient web;
    private final Map<String, Semaphore> turns = new ConcurrentHashMap<>();
    private final Set<Thread> running = new HashSet<>();

    HttpTrackers(Context context, Map<String, String> variables) {
        this.context = context;
        web = HttpDownloadClient.anonymous(variables, Hearsay::requireTracker);
    }

    @Override
    public Future<AnnounceReply> announce(URI tracker, AnnounceRequest request) {
        var reply = new CompletableFuture<AnnounceReply>();
        Thread thread = Thread.startVirtualThread(() -> {
            try {
                reply.complete(inTurn(request.toUrl(tracker)));
            } catch (IOException failure) {
                reply.completeExceptionally(new IOException(HttpDownloadClient.reason(failure)));
            } catch (InterruptedException | RuntimeException failure) {
                reply.completeExceptionally(failure);
            }
        });
        running.add(thread);
        long timer = context.owner().setTimer(WHOLE_REQUEST_MILLIS, _ -> {
            reply.completeExceptionally(new IOException("it does not answer"));
            thread.interrupt();
        });
        return Future.fromCompletionStage(reply, context).andThen(_ -> {
            context.owner().cancelTimer(timer);
            running.remove(thread);
        });
    }

    private AnnounceReply inTurn(URI url) throws IOException, InterruptedException {
        Semaphore turn = turns.computeIfAbsent(url.getRawAuthority(), _ -> new Semaphore(REQUESTS_PER_TRACKER, true));
        turn.acquire();
        try (HttpDownloadResponse response = web.get(url, Map.of(), SILENCE)) {
            byte[] body = response.body().readNBytes(MAX_BODY_BYTES + 1);
            if (body.length > MAX_BODY_BYTES) {
                throw new MalformedException("the answer has more than " + MAX_BODY_BYTES + " bytes");
            }
            return believed(AnnounceReply.parse(body), url);
        } finally {
            turn.release();
        }
    }

    /** A name with addresses on both sides of the router counts as the internet's. */
    private static AnnounceReply believed(AnnounceReply reply, URI url) {
        // Behind a proxy the lookup would tell the local name server of the tracker, so it is made only where it
        // decides something.
        boolean matters = reply instanceof AnnounceReply.Peers named
                && named.peers().stream().map(Hearsay::literal).anyMatch(peer -> peer == null || peer.isLocal());
        List<PeerAddress> addresses = matters ? Hearsay.resolve(url.getHost(), 1) : List.of();
        boolean isLocal = !addresses.isEmpty() && addresses.stream().allMatch(PeerAddress::isLocal);
        return TrackerTransport.believed(reply, isLocal ? addresses.getFirst() : Hearsay.INTERNET);
    }

    @Override
    public void close() {
        running.forEach(Thread::interrupt);
    }
}
