package shoal.verticles.cli;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import shoal.verticles.testbed.Computer;

/** A release whose stores must open. .ci/install.sh builds the last one from the history, into the user's cache, for its upgrade. */
enum EarlierVersion {
    THIRD("6bb8d284"),
    FOURTH("4e0f3369"),
    FIFTH("3a6ba4f2"),
    SIXTH("16c101d50"),
    SEVENTH("7e0852ecc");

    final String commit;

    EarlierVersion(String commit) {
        this.commit = commit;
    }

    /** The words that start it. It lives for seconds, in which the optimising compiler would only cost time. */
    List<String> command(String... arguments) {
        var start = Stream.of(
                "env",
                "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1",
                Checkout.command("node").getFirst(),
                "-jar",
                file("shoal.jar"));
        return Stream.concat(start, Stream.of(arguments)).toList();
    }

    /** Unpacks files that it has written, and that are committed in this folder of the resources. It needs no build. */
    void unpack(String resources, Path into) throws IOException {
        try (var zip =
                new ZipInputStream(EarlierVersion.class.getResourceAsStream("/" + resources + "/" + commit + ".zip"))) {
            for (ZipEntry entry = zip.getNextEntry(); entry != null; entry = zip.getNextEntry()) {
                Path file = into.resolve(entry.getName());
                Files.createDirectories(file.getParent());
                Files.copy(zip, file);
                file.toFile().setReadable(false, false);
                file.toFile().setReadable(true, true);
            }
        }
    }

    /** Moves the only file of a folder to where {@code prefix make} has left it, and returns that place. */
    static Path storePrefix(Path folder, Computer computer) throws IOException {
        Path prefixes = Files.createDirectories(computer.home.resolve("models_cache/prefixes"));
        try (Stream<Path> files = Files.list(folder)) {
            Path file = files.findFirst().orElseThrow();
            return Files.move(file, prefixes.resolve(file.getFileName()));
        }
    }

    private String file(String name) {
        Path checkout = BrowserPrograms.installedByCi("release-" + commit);
        assumeTrue(
                Files.exists(checkout.resolve("built")), "build that release with: .ci/install.sh release:" + commit);
        return checkout.resolve(name).toString();
    }
}
