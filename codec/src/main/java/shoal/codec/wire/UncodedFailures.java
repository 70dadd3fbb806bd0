package shoal.codec.wire;

/**
 * Gives a code to the failures of peers that are too old to send one. It is the only place that reads such a text, and the wordings are
 * those of versions that no longer change.
 */
public final class UncodedFailures {
    private static final String FETCHES_ROWS = "it still fetches its rows";

    private UncodedFailures() {}

    /** For the error of a reply that has no code. */
    public static ErrorCode ofCommand(String error) {
        return error.contains("compute.memoryBytes") ? ErrorCode.MEMORY : ErrorCode.INTERNAL;
    }

    /** For a helper that refuses an invitation to a group. An old one sends {@link ErrorCode#NOT_FOUND} whatever the cause. */
    public static ErrorCode ofInvitation(ErrorCode sent, String refusal) {
        if (sent != ErrorCode.NOT_FOUND) {
            return sent;
        }
        if (refusal.endsWith(FETCHES_ROWS)) {
            return ErrorCode.WAITING;
        }
        return refusal.endsWith("it has no such orders yet") ? ErrorCode.NOT_READY : sent;
    }
}
