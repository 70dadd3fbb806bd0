package shoal.verticles.api.http;

import com.sun.management.UnixOperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/** The number of HTTP connections that the system's limit of open files allows. */
final class FileDescriptorLimit {
    /** For models, peers and logs. */
    private static final int RESERVED = 384;

    /** The limit is read only for more connections than these, since that loads the JDK's management classes. */
    private static final int ALWAYS_ALLOWED = 256;

    private static final class Limit {
        static final long FILES =
                ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean system
                                && system.getMaxFileDescriptorCount() > 0
                        ? system.getMaxFileDescriptorCount()
                        : Long.MAX_VALUE;
    }

    private FileDescriptorLimit() {}

    static boolean allow(int connections) {
        return connections <= ALWAYS_ALLOWED || connections <= Limit.FILES - RESERVED;
    }
}
