package shoal.verticles.quic;

import io.netty.handler.codec.quic.Quic;
import io.netty.util.internal.PlatformDependent;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.LibraryLoading;

/** The native QUIC library: whether it loads here, and for which machines this program brings one. */
public final class NativeQuic {
    private static final String FOLDER = "/META-INF/native/";

    private static final Map<String, String> LIBRARIES = libraries();

    private NativeQuic() {}

    private static Map<String, String> libraries() {
        var libraries = new LinkedHashMap<String, String>();
        libraries.put("Linux x86-64", "libnetty_quiche42_linux_x86_64.so");
        libraries.put("Linux arm64", "libnetty_quiche42_linux_aarch_64.so");
        libraries.put("macOS x86-64", "libnetty_quiche42_osx_x86_64.jnilib");
        libraries.put("macOS arm64", "libnetty_quiche42_osx_aarch_64.jnilib");
        libraries.put("Windows x86-64", "netty_quiche42_windows_x86_64.dll");
        return libraries;
    }

    /** Loads the library; returns null if that works, else why not, in one line. */
    public static @Nullable String whyUnavailable() {
        try {
            if (LibraryLoading.toItsEnd(Quic::isAvailable)) {
                return null;
            }
            Throwable cause = Quic.unavailabilityCause();
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            return String.valueOf(cause.getMessage()).lines().findFirst().orElse("it does not load");
        } catch (LinkageError | IllegalStateException missing) {
            return missing.toString().lines().findFirst().orElse("it does not load");
        }
    }

    /** The machines that a library is here for. */
    public static List<String> platforms() {
        var platforms = new ArrayList<String>();
        LIBRARIES.forEach((platform, file) -> {
            if (NativeQuic.class.getResource(FOLDER + file) != null) {
                platforms.add(platform);
            }
        });
        return platforms;
    }

    /** Lays the transport's libraries for this machine into a folder; a JVM that names it in {@code java.library.path} need not unpack them. */
    public static void unpack(Path folder) throws IOException {
        String machine = PlatformDependent.normalizedArch();
        for (String name : List.of(
                "netty_quiche42_" + PlatformDependent.normalizedOs() + "_" + machine,
                "netty_transport_native_epoll_" + machine)) {
            String file = System.mapLibraryName(name);
            try (InputStream library = NativeQuic.class.getResourceAsStream(FOLDER + file)) {
                if (library != null) {
                    Files.copy(library, folder.resolve(file), StandardCopyOption.REPLACE_EXISTING);
                }
            }
        }
    }
}
