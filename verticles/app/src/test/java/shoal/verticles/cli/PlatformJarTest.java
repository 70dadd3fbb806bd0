package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PlatformJarTest {
    private static final List<String> ENTRIES = List.of(
            "shoal/Main.class",
            "native/linux-x86_64/libshoal.so",
            "native/linux-aarch64/libshoal.so",
            "native/macos-aarch64/libshoal.dylib",
            "META-INF/native/libnetty_quiche42_linux_x86_64.so",
            "META-INF/native/libnetty_quiche42_linux_aarch_64.so",
            "META-INF/native/libnetty_quiche42_osx_aarch_64.jnilib",
            "META-INF/native/netty_quiche42_windows_x86_64.dll",
            "META-INF/native/libnetty_transport_native_epoll_x86_64.so",
            "META-INF/native/libnetty_transport_native_epoll_aarch_64.so");

    @ParameterizedTest
    @CsvSource({"linux-x86_64,012345678", "linux-aarch64,012345679", "macos-aarch64,01234567", "windows-x86_64,01234567"
    })
    void keepsWhatOtherPlatformsNeedToInstallFromIt(String platform, String indices, @TempDir Path directory)
            throws IOException {
        Path jar = directory.resolve("all.jar");
        try (var out = new ZipOutputStream(Files.newOutputStream(jar))) {
            for (String name : ENTRIES) {
                out.putNextEntry(new ZipEntry(name));
                out.write(name.getBytes(StandardCharsets.UTF_8));
            }
        }
        PlatformJar.write(jar, directory.resolve("one.jar"), platform);
        var contents = new ArrayList<String>();
        try (var in = new ZipInputStream(Files.newInputStream(directory.resolve("one.jar")))) {
            for (ZipEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                assertEquals(ZipEntry.STORED, entry.getMethod());
                contents.add(new String(in.readAllBytes(), StandardCharsets.UTF_8));
            }
        }
        assertEquals(indices.chars().mapToObj(digit -> ENTRIES.get(digit - '0')).toList(), contents);
    }
}
