package shoal.codec.wire;

import java.util.Locale;

/** What a peer may do in a swarm. Each right includes those before it; its place in this list is its number on the wire. */
public enum Right {
    /** The peer may redeem an invitation or ask for a relay. */
    GUEST,
    /** The peer takes part in the DHT, and fetches and hands out files. */
    FILES,
    /** The peer may ask the model. */
    ASK,
    /** The peer may be given layers, and so sees activations. */
    COMPUTE,
    /** The peer may place layers and take requests, and so sees text. */
    COORDINATE;

    public boolean includes(Right other) {
        return compareTo(other) >= 0;
    }

    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** What a peer needs to open a stream of this kind. */
    public static Right toOpen(StreamKind kind) {
        return switch (kind) {
            case CONTROL, MEMBERS, RELAY -> GUEST;
            case DHT, PIECES, EXPERTS, MODELS, PUSH, WORK -> FILES;
            case PREFILL, GENERATE, PROXY, WAKE -> ASK;
            case STAGE, COMMAND, GROUP -> COMPUTE;
            case PREFIX -> COMPUTE; // A node takes the pages that are offered to it. All else is for coordinators.
            case WATCH, JOURNAL, PICTURE, REACH, AUDIT -> COORDINATE;
        };
    }

    /** What a peer needs before a stream of this kind is opened to it, since the opener's data goes there. */
    public static Right toServe(StreamKind kind) {
        return switch (kind) {
            case CONTROL, MEMBERS, RELAY -> GUEST;
            case DHT, PIECES, EXPERTS, MODELS, PUSH, REACH, WORK -> FILES;
            case PREFIX -> COMPUTE;
            case PREFILL -> ASK; // A machine that only asks passes the question on.
            case STAGE, COMMAND, WATCH, PICTURE, WAKE, AUDIT, GROUP -> COMPUTE;
            case GENERATE, PROXY, JOURNAL -> COORDINATE;
        };
    }
}
