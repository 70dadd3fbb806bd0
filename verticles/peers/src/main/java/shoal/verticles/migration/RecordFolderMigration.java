package shoal.verticles.migration;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.verticles.disk.AtomicFile;

/** Up to Shoal 0.4 a store had one swarm's records, outside {@code swarms/ID}. Up to 0.7, the places of its models' files lay with the caches. */
public final class RecordFolderMigration {
    private static final String PEOPLE = "people.json";

    /** By their names in a swarm's folder. */
    private static final Map<String, String> FORMER_PLACES = Map.of(
            PEOPLE,
            PEOPLE,
            "people-usage",
            "people-usage",
            "models",
            "models/list",
            "versions.json",
            "versions.json",
            "authority.pem",
            "authority.pem",
            "https.pem",
            "https.pem",
            "to-bring",
            "models/brought");

    /** Writes a record, which was read from both places, to its new one. */
    public interface Rewrite {
        void run() throws IOException;
    }

    private RecordFolderMigration() {}

    /** A command reads a record there too, since the machine may not have started since its upgrade. */
    public static Optional<Path> formerPlace(Path store, String name) {
        return Optional.ofNullable(FORMER_PLACES.get(name)).map(store::resolve);
    }

    /** @param people also empties their former file, which stays as the mark that the store has had people */
    public static void moveInto(Path folder, Path store, Rewrite people, Rewrite models) throws IOException {
        Files.createDirectories(folder);
        for (Map.Entry<String, String> each : FORMER_PLACES.entrySet()) {
            Path former = store.resolve(each.getValue());
            Path place = folder.resolve(each.getKey());
            if (Files.notExists(former)) {
                continue;
            }
            if (each.getKey().equals(PEOPLE)) {
                people.run();
            } else if (Files.notExists(place)) {
                AtomicFile.move(former, place);
            } else {
                models.run(); // The earlier release has run here again. Only its list can have something that a user
                // has made.
                Files.delete(former);
            }
        }
    }

    /** The lists of models that were kept without their swarm. */
    public static List<Path> listsWithoutSwarm(Path store) {
        return Stream.of("list", "left-behind", "brought")
                .map(store.resolve("models")::resolve)
                .filter(Files::exists)
                .toList();
    }

    public static Path formerClaims(Path store) {
        return store.resolve("models").resolve("files.json");
    }

    public static void moveClaims(Path store, Path to) throws IOException {
        if (Files.exists(formerClaims(store))) {
            Files.createDirectories(to.toAbsolutePath().getParent());
            AtomicFile.move(formerClaims(store), to);
        }
    }
}
