package shoal.verticles.demo;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.codec.gguf.SplitSet;
import shoal.verticles.config.ProfileException;

/**
 * The seeder of {@code demo --magnet}: a rendezvous of another cluster, which only the link names. Its upload is limited, so that the
 * transfer can be watched.
 */
final class MagnetSeeder {
    static final String NAME = "seeder";

    /** One copy of the model takes so long, within the bounds of the rate. */
    private static final long SECONDS = 8;

    private static final long MIN_RATE = 100_000;
    private static final long MAX_RATE = 100_000_000;

    private final Path seeded;
    private final long size;

    /** @param folder gets a link to the model */
    MagnetSeeder(Path model, Path folder) throws IOException {
        seeded = link(model, folder, "--magnet");
        size = Files.size(model);
    }

    /** Puts a model into a folder to be seeded. @param option that needs it in one file */
    static Path link(Path model, Path folder, String option) throws IOException {
        String name = String.valueOf(model.getFileName());
        if (SplitSet.joinedName(name) != null) {
            throw new ProfileException(option + " needs a model in one file, and " + name
                    + " is a part of a set. Leave " + option + " out.");
        }
        Path seeded = Files.createDirectories(folder).resolve(name.endsWith(".gguf") ? name : name + ".gguf");
        try {
            Files.createSymbolicLink(seeded, model.toRealPath());
        } catch (IOException | UnsupportedOperationException noLinks) {
            Files.copy(model, seeded);
        }
        return seeded;
    }

    Path file() {
        return seeded;
    }

    long size() {
        return size;
    }

    /** In bytes a second. */
    long rate() {
        return Math.clamp(size / SECONDS, MIN_RATE, MAX_RATE);
    }

    String[] options() {
        return new String[] {
            "--seed-dir",
            String.valueOf(seeded.getParent()),
            "--set",
            "cluster.name=" + NAME,
            "--set",
            "cluster.eventBus=false",
            "--set",
            "upload.bytesPerSecond=" + rate()
        };
    }
}
