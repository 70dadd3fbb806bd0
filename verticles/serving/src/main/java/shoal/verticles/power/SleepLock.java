package shoal.verticles.power;

import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.library.NativeLibrary;
import shoal.bridge.library.WindowsPower;
import shoal.verticles.environment.Environment;

/** Keeps the system from falling asleep by itself. Each way ends with this process, however that ends. */
public final class SleepLock {
    private static final Logger LOG = LoggerFactory.getLogger(SleepLock.class);

    /** Without a local login only an administrator may block sleep, and a request for both is refused as a whole. */
    private static final String INHIBIT = """
            hold() { systemd-inhibit --what="$1" --who=Shoal --why='It computes or fetches a model' cat; }
            hold idle:sleep || hold idle""";

    private SleepLock() {}

    /** It holds until it is closed, and does nothing where the system has no way for it. Both block. */
    public static Closeable take(Environment environment) {
        String system = NativeLibrary.platform();
        if (system.startsWith("windows")) {
            return WindowsPower.stayAwake();
        }
        // Both hold for as long as their command runs, and cat runs until its input closes.
        List<String> command =
                system.startsWith("macos") ? List.of("/usr/bin/caffeinate", "-i", "cat") : List.of("sh", "-c", INHIBIT);
        try {
            return environment
                    .child(command)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start()
                    .getOutputStream();
        } catch (IOException absent) {
            LOG.debug("the system is not kept awake: {}", absent.getMessage());
            return () -> {};
        }
    }
}
