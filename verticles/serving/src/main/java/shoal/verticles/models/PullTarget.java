package shoal.verticles.models;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.regex.Pattern;
import shoal.codec.base.ModelName;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.config.Links;
import shoal.verticles.hub.ModelResolver;

/**
 * The model that a client has asked to pull, by its names.
 *
 * @param shown what the model is listed under, without folders, logins or signatures
 * @param isLocal whether the machine's own user has asked
 */
record PullTarget(String typed, String shown, boolean isLocal) {
    /** These are refused unseen, so that no client learns which files exist. */
    private static final Pattern PATH = Pattern.compile("(?is)([/.~]|[a-z]:/|file:).*|.*(\\\\|/\\.\\.).*");

    private static final int MAX_LENGTH = 512;

    /** It blocks. @throws CommandException if this client may not pull it */
    static PullTarget of(String typed, boolean isLocal) throws IOException {
        if (!isLocal && PATH.matcher(typed).matches()) {
            throw new CommandException(
                    ErrorCode.NOT_ALLOWED, "only this machine's user may add its files. Run there: shoal pull PATH");
        }
        if (Links.isMeant(typed)) {
            throw new CommandException(
                    ErrorCode.MALFORMED,
                    "a torrent cannot be pulled. Get it with shoal fetch and pull the file, or name it to shoal up.");
        }
        return new PullTarget(
                typed,
                checked(meansFile(typed) ? ModelName.withoutFolders(typed) : ModelName.withoutSecrets(typed)),
                isLocal);
    }

    /** Commands send a file's whole path. */
    static boolean meansFile(String typed) throws IOException {
        return new File(typed).isAbsolute() && ModelResolver.isPath(typed, Path::of);
    }

    static String checked(String name) {
        if (ModelName.plain(name).isBlank() || name.length() > MAX_LENGTH || !name.matches("\\P{C}*")) {
            throw new CommandException(
                    ErrorCode.MALFORMED,
                    "a model's name needs 1 to " + MAX_LENGTH
                            + " characters, and no control characters. Choose another.");
        }
        return name;
    }
}
