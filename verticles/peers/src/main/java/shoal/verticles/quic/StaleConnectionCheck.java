package shoal.verticles.quic;

import io.netty.handler.codec.quic.QuicChannel;
import io.netty.handler.codec.quic.QuicConnectionStats;
import io.vertx.core.Future;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.PromiseInternal;
import io.vertx.core.internal.net.QuicConnectionInternal;
import shoal.codec.wire.DhtFrame;

/**
 * Finds out whether a peer's earlier connection is dead, once that peer has made a later one. A machine that has crashed and started again
 * would otherwise be asked in vain until the idle timeout. Two connections may well both live, as when both sides have dialled at once. So
 * both are pinged, and the earlier one is dead only if the later one keeps answering alone. On the endpoint's event loop.
 */
record StaleConnectionCheck(ContextInternal loop, QuicPeer earlier, QuicPeer later) {
    private static final long ROUND_MILLIS = 200;

    /** A lossy link hardly loses so many pings in a row, with all their repetitions. */
    private static final int ROUNDS = 6;
    /** The check goes on while neither connection answers, but nobody waits longer for it. */
    static final long LONGEST_WAIT_MILLIS = 3 * ROUNDS * ROUND_MILLIS;

    /** Fails, or completes with false, if either connection closes meanwhile. */
    Future<Boolean> isDead() {
        return received(earlier).compose(before -> round(before, ROUNDS));
    }

    /** A round in which neither has answered does not count, since the peer or the way may only be slow. */
    private Future<Boolean> round(long earlierBefore, int left) {
        if (!earlier.isOpen() || !later.isOpen()) {
            return Future.succeededFuture(false);
        }
        if (left == 0) {
            return Future.succeededFuture(true);
        }
        return pingBoth()
                .compose(answered -> received(earlier)
                        .compose(now -> now > earlierBefore
                                ? Future.succeededFuture(false)
                                : round(earlierBefore, answered ? left - 1 : left)));
    }

    /** Completes after a round, with whether a packet has come on the later connection. */
    private Future<Boolean> pingBoth() {
        return received(later).compose(before -> {
            earlier.say(new DhtFrame.Ping());
            later.say(new DhtFrame.Ping());
            return loop.owner()
                    .timer(ROUND_MILLIS)
                    .compose(_ -> received(later))
                    .map(now -> now > before);
        });
    }

    /** Acknowledgements count too, so a connection that is full of a file's pieces is not taken for dead. */
    private Future<Long> received(QuicPeer peer) {
        var channel = (QuicChannel) ((QuicConnectionInternal) peer.connection())
                .channelHandlerContext()
                .channel();
        PromiseInternal<QuicConnectionStats> stats = loop.promise();
        channel.collectStats().addListener(stats);
        return stats.future().map(QuicConnectionStats::recv);
    }
}
