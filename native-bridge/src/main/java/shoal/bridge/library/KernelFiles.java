package shoal.bridge.library;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.jspecify.annotations.Nullable;

/** The native kernels of a build. Most lie in its jar. {@code ./shoal kernels} adds further platforms beside it, since a jar may be running. */
public final class KernelFiles {
    private static final String FOLDER = "shoal-kernels";

    private KernelFiles() {}

    /** That library of this platform beside the running jar, or null. */
    public static @Nullable Path besideOwnJar(String library) {
        if (!(BesideJar.jarOf(KernelFiles.class) instanceof Path jar)) {
            return null;
        }
        Path file = jar.resolveSibling(FOLDER).resolve(NativeLibrary.platform()).resolve(library);
        return BesideJar.isOf(jar, file) ? file : null;
    }

    /** The libraries of all platforms beside this jar, each relative to the jar's folder and with slashes. */
    public static List<String> beside(Path jar) throws IOException {
        Path folder = jar.resolveSibling(FOLDER);
        if (!Files.isDirectory(folder)) {
            return List.of();
        }
        try (Stream<Path> all = Files.walk(folder, 2)) {
            return all.filter(file -> Files.isRegularFile(file) && BesideJar.isOf(jar, file))
                    .map(file ->
                            FOLDER + "/" + folder.relativize(file).toString().replace('\\', '/'))
                    .sorted()
                    .toList();
        }
    }

    /** The platforms that this jar has kernels for, as {@link NativeLibrary#platform} names them. */
    public static List<String> platforms(Path jar) throws IOException {
        Pattern library = Pattern.compile("(?:native|" + FOLDER + ")/([^/]+)/(?:lib)?shoal\\.\\w+");
        try (var entries = new ZipFile(jar.toFile())) {
            return Stream.concat(entries.stream().map(ZipEntry::getName), beside(jar).stream())
                    .map(library::matcher)
                    .filter(Matcher::matches)
                    .map(found -> found.group(1))
                    .distinct()
                    .sorted()
                    .toList();
        }
    }
}
