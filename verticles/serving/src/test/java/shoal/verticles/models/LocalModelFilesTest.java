package shoal.verticles.models;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.core.member.Charter;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.store.ModelFileStore;

/** What a removal deletes outside the store. */
class LocalModelFilesTest {
    private static final Path MODEL =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");

    @TempDir
    Path directory;

    private final Vertx vertx = Vertx.vertx();
    private final CommandBus bus = CommandBus.install(vertx);
    private final Map<String, ModelFileStore> stores = new HashMap<>();

    @AfterEach
    void close() throws IOException {
        for (ModelFileStore store : stores.values()) {
            store.close();
        }
        vertx.close().await();
    }

    @Test
    void aDownloadOfUpStaysUntilTheLastStoreHasRemovedIt() throws IOException {
        Path file = written("default/web/0123456789abcdef/m.gguf");
        LocalModelFiles first = disk("first", "hf");
        LocalModelFiles second = disk("second", "hf");
        first.serve("m", "m.gguf", List.of(file));
        second.serve("m", "m.gguf", List.of(file));

        first.free(first.claims().getFirst());
        assertTrue(Files.exists(file));
        second.free(second.claims().getFirst());
        assertFalse(Files.exists(file));
    }

    @Test
    void aConversionIsDeletedAlsoByAStartWithAnotherCache() throws IOException {
        Path file = written("big/assets/shoal/out/original-2.0123456789abcdef/out.gguf");
        disk("store", "big").serve("out", "out.gguf", List.of(file));

        LocalModelFiles later = disk("store", "home");
        later.free(later.claims().getFirst());

        assertFalse(Files.exists(file));
    }

    private Path written(String path) throws IOException {
        Files.createDirectories(directory.resolve(path).getParent());
        return Files.copy(MODEL, directory.resolve(path)).toRealPath();
    }

    private LocalModelFiles disk(String name, String cache) throws IOException {
        Path store = directory.resolve(name);
        if (!stores.containsKey(name)) {
            new SwarmStore(store).found(new Charter(name, name, false, List.of(), List.of(), List.of(), 0), name);
            stores.put(name, ModelFileStore.open(LocalSwarmRecords.files(store), BlockHasher.plain()));
        }
        return new LocalModelFiles(
                stores.get(name),
                bus,
                LocalSwarmRecords.open(store).orElseThrow().models(),
                Map.of(
                        "HF_HOME",
                        directory.resolve(cache).toString(),
                        "SHOAL_STORE",
                        directory.resolve("default").toString()));
    }
}
