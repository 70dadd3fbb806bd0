package shoal.engine.prefix;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** A prefix file is not what was written. */
public final class DamagedPrefixException extends IOException {
    private static final long serialVersionUID = 1L;

    private final transient Path file;
    private final String reason;

    DamagedPrefixException(Path file, @Nullable String cause) {
        super(file + " is damaged: " + cause);
        this.file = file;
        reason = String.valueOf(cause);
    }

    public String reason() {
        return reason;
    }

    public Path file() {
        return file;
    }
}
