package shoal.codec.command;

import shoal.codec.wire.ErrorCode;

/** A command can't be carried out; the message becomes the error of its reply. */
public class CommandException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final ErrorCode code;

    /** For a cause that no caller tells apart from others. */
    public CommandException(String message) {
        this(ErrorCode.INTERNAL, message);
    }

    public CommandException(ErrorCode code, String message) {
        super(message);
        this.code = code;
    }

    /** What a caller decides by; the message is only for the reader. */
    public ErrorCode code() {
        return code;
    }

    /** {@link ErrorCode#INTERNAL} for any other kind of exception. */
    public static ErrorCode codeOf(Throwable failure) {
        return failure instanceof CommandException refusal ? refusal.code : ErrorCode.INTERNAL;
    }

    /** The shard is not here, and fetching is off. */
    public static CommandException torrentRequired(int shardId) {
        return new CommandException("Shard " + shardId + " not found. Torrent download required.");
    }

    /** The layers are not loaded, and loading by itself is off. */
    public static CommandException notLoaded() {
        return new CommandException("Shard not loaded. Use LOAD_SHARD command first.");
    }
}
