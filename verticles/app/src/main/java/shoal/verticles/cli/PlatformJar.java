package shoal.verticles.cli;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Objects;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;

/**
 * {@code ./shoal package} runs this to write the jar of one platform. It leaves out the native libraries that the others can do without, and stores the
 * entries uncompressed, because the package's compression then works across them and saves a third.
 */
final class PlatformJar {
    private PlatformJar() {}

    /** @param args the jar to write, and the platform, such as {@code linux-x86_64} */
    public static void main(String[] args) throws IOException {
        write(Objects.requireNonNull(Relaunch.jar(), "this is not run from the jar"), Path.of(args[0]), args[1]);
    }

    static void write(Path jar, Path copy, String platform) throws IOException {
        try (var in = new ZipFile(jar.toFile());
                var out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(copy)))) {
            for (ZipEntry entry : Collections.list(in.entries())) {
                if (entry.isDirectory() || isNeeded(entry.getName(), platform)) {
                    var stored = new ZipEntry(entry);
                    stored.setMethod(ZipEntry.STORED);
                    stored.setCompressedSize(entry.getSize());
                    out.putNextEntry(stored);
                    try (InputStream bytes = in.getInputStream(entry)) {
                        bytes.transferTo(out);
                    }
                }
            }
        }
    }

    private static boolean isNeeded(String name, String platform) {
        // A machine of another platform that installs from this one needs QUIC, and Shoal's kernels.
        if (!name.startsWith("META-INF/native/") || name.contains("quiche")) {
            return true;
        }
        // Netty has its own names for platforms, and names no system for epoll, which only Linux has.
        String netty =
                platform.replace("macos", "osx").replace("aarch64", "aarch_64").replace('-', '_');
        return name.replace("epoll", "linux").contains(netty);
    }
}
