package shoal.codec.command;

import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;

/** A command or its reply, with its sender and id. */
public sealed interface Envelope {

    /**
     * Asks, or tells all.
     *
     * @param to whom; null for a broadcast
     */
    record Request(String requestId, String from, @Nullable String to, Command command) implements Envelope {}

    /** Done as asked. */
    record Success(String command, String requestId, Result result) implements Envelope {}

    /** Not done. The text is for the reader, and the code for the program. */
    record Failure(String command, String requestId, String error, ErrorCode code) implements Envelope {}
}
