package shoal.bridge.library;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KernelFilesTest {
    @Test
    void kernelsBesideAJarCountOnlyIfTheyWereBuiltWithIt(@TempDir Path folder) throws IOException {
        Path jar = folder.resolve("shoal.jar");
        try (var out = new ZipOutputStream(Files.newOutputStream(jar))) {
            out.putNextEntry(new ZipEntry("native/linux-x86_64/libshoal.so"));
            out.putNextEntry(new ZipEntry("native/linux-aarch64/"));
        }
        for (String name : List.of("windows-x86_64/shoal.dll", "macos-aarch64/libshoal.dylib")) {
            Path file = folder.resolve("shoal-kernels/" + name);
            Files.createDirectories(file.getParent());
            Files.setLastModifiedTime(
                    Files.createFile(file),
                    name.endsWith(".dll") ? Files.getLastModifiedTime(jar) : FileTime.fromMillis(0));
        }
        assertEquals(List.of("shoal-kernels/windows-x86_64/shoal.dll"), KernelFiles.beside(jar));
        assertEquals(List.of("linux-x86_64", "windows-x86_64"), KernelFiles.platforms(jar));
    }
}
