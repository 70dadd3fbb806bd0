package shoal.core.relay;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Backoff;
import shoal.codec.base.StateMachine;

/**
 * Keeps one process registered at one relay. It dials over UDP, over TCP too when UDP stays silent, and goes back to UDP when that
 * works again. It binds the registration to the present address often enough that a router may forget its mappings unnoticed. A
 * registration is replaced before it is given up.
 */
public final class RelayUpkeep implements StateMachine<RelayUpkeep.Input, RelayUpkeep.Effect> {
    /** What can happen. */
    public sealed interface Input {
        /** The relay is wanted now, whatever the back-off says. */
        record Wanted() implements Input {}

        /** A dial has ended with a registration that is bound. */
        record Registered(boolean tcp) implements Input {}

        /** @param refused whether the relay answered and said no */
        record Failed(boolean tcp, boolean refused) implements Input {}

        /** @param moved whether the relay sees another address than before */
        record Bound(boolean moved) implements Input {}

        /** The stream of the registration in use is gone. */
        record Closed() implements Input {}

        /** Links carry data, so a peer may be waiting for this process. */
        record Busy() implements Input {}

        record Tick() implements Input {}
    }

    /** What the machine wants. */
    public sealed interface Effect {
        record Dial(boolean tcp) implements Effect {}

        /** The registration that was just made replaces the one in use. Without this effect it is not needed. */
        record Adopt(boolean tcp) implements Effect {}

        record Bind() implements Effect {}

        /** Every dial has failed, and there is no registration. */
        record Unavailable() implements Effect {}
    }

    private static final long MILLI = 1_000_000;
    private static final long NEVER = Long.MAX_VALUE;

    /** With two round trips to the relay this is well below the 700 ms after which a serving node counts as lost. */
    private static final long BUSY_PACE = 150 * MILLI;

    private static final long IDLE_PACE = 2_000 * MILLI;
    private static final long BUSY_FOR = 1_500 * MILLI;
    private static final long SILENCE = 2_000 * MILLI;

    /** QUIC repeats a lost first packet after one second. */
    private static final long TCP_AFTER = 1_500 * MILLI;

    private static final Backoff PAUSES = new Backoff(500 * MILLI, 15_000 * MILLI);
    private static final long UDP_AGAIN = 60_000 * MILLI;

    private final List<Effect> effects = new ArrayList<>();
    private boolean registered;
    private boolean overTcp;
    private boolean dialsUdp;
    private boolean dialsTcp;
    private long udpAt = NEVER;
    private long tcpAt = NEVER;
    private int failures;
    private long boundAt;
    private long adoptedAt;
    private long unansweredSince = NEVER;
    private boolean silent;
    private boolean isLocal;
    private long busyUntil = Long.MIN_VALUE;

    /**
     * Says whether the relay lies in this machine's own network. No router can then forget a mapping, so a late reply calls for no haste,
     * and only the end of the connection for a new dial.
     */
    public void setLocal(boolean local) {
        isLocal = local;
    }

    @Override
    public List<Effect> handle(Input input, long now) {
        effects.clear();
        switch (input) {
            case Input.Wanted() -> udpAt = registered ? udpAt : now;
            case Input.Registered(boolean tcp) -> registered(tcp, now);
            case Input.Failed(boolean tcp, boolean refused) -> failed(tcp, refused, now);
            case Input.Bound(boolean moved) -> {
                unansweredSince = NEVER;
                silent = false;
                if (moved) { // QUIC follows only a few changes of a client's address.
                    udpAt = Math.min(udpAt, now + PAUSES.firstNanos());
                }
            }
            case Input.Closed() -> {
                registered = false;
                udpAt = Math.max(now, adoptedAt + PAUSES.firstNanos());
                tcpAt = overTcp ? udpAt : tcpAt;
            }
            case Input.Busy() -> busyUntil = now + BUSY_FOR;
            case Input.Tick() -> {}
        }
        if (registered && now >= bindAt()) {
            boundAt = now;
            unansweredSince = Math.min(unansweredSince, now);
            effects.add(new Effect.Bind());
            if (!silent && !isLocal && now - unansweredSince >= SILENCE) {
                silent = true;
                udpAt = now;
            }
        }
        dial(now);
        return effects;
    }

    private void dial(long now) {
        if (now >= udpAt) {
            udpAt = NEVER;
            tcpAt = works() ? NEVER : Math.min(tcpAt, now + TCP_AFTER);
            if (!dialsUdp) {
                dialsUdp = true;
                effects.add(new Effect.Dial(false));
            }
        }
        if (now >= tcpAt) {
            tcpAt = NEVER;
            if (!dialsTcp && !works()) {
                dialsTcp = true;
                effects.add(new Effect.Dial(true));
            }
        }
    }

    private boolean works() {
        return registered && !silent;
    }

    private void registered(boolean tcp, long now) {
        ended(tcp);
        if (tcp && works()) {
            return;
        }
        registered = true;
        overTcp = tcp;
        adoptedAt = now;
        silent = false;
        unansweredSince = NEVER;
        boundAt = now;
        failures = 0;
        tcpAt = NEVER;
        udpAt = tcp ? now + UDP_AGAIN : NEVER;
        effects.add(new Effect.Adopt(tcp));
    }

    private void failed(boolean tcp, boolean refused, long now) {
        ended(tcp);
        if (tcpAt != NEVER) {
            tcpAt = refused ? NEVER : now;
        }
        if (dialsUdp || dialsTcp || tcpAt != NEVER && !works()) {
            return;
        }
        udpAt = now + (works() && overTcp ? UDP_AGAIN : PAUSES.nanos(failures));
        failures++;
        if (!registered) {
            effects.add(new Effect.Unavailable());
        }
    }

    private void ended(boolean tcp) {
        dialsTcp &= !tcp;
        dialsUdp &= tcp;
    }

    private long bindAt() {
        boolean urgent = boundAt < busyUntil || unansweredSince != NEVER;
        return boundAt + (urgent && !silent && !isLocal ? BUSY_PACE : IDLE_PACE);
    }

    @Override
    public long deadlineNanos() {
        return Math.min(Math.min(udpAt, tcpAt), registered ? bindAt() : NEVER);
    }
}
