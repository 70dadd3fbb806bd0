package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.migration.RecordFolderMigration;

/**
 * Where one swarm's records lie: {@code swarms/ID} in a machine's store. Only {@code swarm.json} of the present swarm lies in the store itself,
 * so that one rename changes the swarm. All methods block.
 *
 * @param isPresent whether the machine is in this swarm now
 */
record SwarmFolder(Path store, String id, boolean isPresent) {
    static final String PEOPLE = "people.json";
    static final String USAGE = "people-usage";
    static final String MODELS = "models";
    static final String CLEARINGS = "clearings";
    static final String VERSIONS = "versions.json";

    static Path all(Path store) {
        return store.resolve("swarms");
    }

    Path path() {
        return all(store).resolve(id);
    }

    Path roster() {
        return SwarmFile.in(isPresent ? store : path());
    }

    /** The files that hold this record, the former one first. */
    List<Path> find(String name) {
        return Stream.concat(
                        RecordFolderMigration.formerPlace(store, name).filter(_ -> isPresent).stream(),
                        Stream.of(path().resolve(name)))
                .filter(Files::isRegularFile)
                .toList();
    }

    void write(String name, byte[] bytes) throws IOException {
        AtomicFile.write(
                Files.createDirectories(path()).resolve(name),
                ByteBuffer.wrap(bytes),
                AtomicFile.Option.DURABLE,
                AtomicFile.Option.OWNER_ONLY);
    }
}
