package shoal.engine.gpu;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** The C++ library that a JDK for Windows brings. It is loaded before the system's, and ggml's locks crash in one before version 14.40. */
final class BundledRuntime {
    private static final int LEAST_VERSION = 14 << 16 | 40;

    /** It begins VS_FIXEDFILEINFO, whose third number has the file's major and minor version. */
    private static final int SIGNATURE = 0xFEEF04BD;

    private BundledRuntime() {}

    /** Cause and remedy, if this JDK has one that is too old. */
    static Optional<String> fault(Path javaHome) {
        Path file = javaHome.resolve("bin/msvcp140.dll");
        ByteBuffer bytes;
        try {
            bytes = ByteBuffer.wrap(Files.readAllBytes(file)).order(ByteOrder.LITTLE_ENDIAN);
        } catch (IOException absent) {
            return Optional.empty();
        }
        for (int at = 0; at + 3 * Integer.BYTES <= bytes.limit(); at += Integer.BYTES) {
            int version = bytes.getInt(at + 2 * Integer.BYTES);
            if (bytes.getInt(at) == SIGNATURE && version < LEAST_VERSION) {
                return Optional.of(file + " is version " + (version >>> 16) + "." + (version & 0xFFFF)
                        + ", and ggml needs 14.40. Run Shoal with Temurin's JDK from adoptium.net");
            }
        }
        return Optional.empty();
    }
}
