package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.engine.convert.ModelConverter;
import shoal.engine.model.ModelFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.hub.SmallCheckpoint;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.Rot;

class ModelOriginsTest {
    @TempDir
    Path directory;

    private final LocalHub hub = new LocalHub();
    private final byte[] bytes = new byte[300_000];
    private Map<String, String> variables;

    @BeforeEach
    void pointAtTheLocalHub() {
        new SplittableRandom(1).nextBytes(bytes);
        variables = Map.of(
                "HF_ENDPOINT", hub.endpoint(),
                "HF_HOME", directory.resolve("hf").toString(),
                "SHOAL_STORE", directory.resolve("store").toString());
    }

    @AfterEach
    void closeHub() {
        hub.close();
    }

    private void rotAndRestore(Path file) throws IOException {
        Metainfo metainfo = new FileHasher(BlockHasher.plain()).hash(file);
        Rot.at(file, Files.size(file) / 2);
        new ModelOrigins(environment()).restore(file, metainfo);
    }

    @Test
    void onlyTheDamagedPieceComesAgainFromTheHub() throws IOException {
        hub.files.put("m.gguf", bytes);
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.range(exchange, bytes);
        Path file = Models.resolve("hf.co/" + LocalHub.REPOSITORY, environment());
        hub.requests.clear();

        rotAndRestore(file);

        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertTrue(Files.isSymbolicLink(file));
        assertEquals(
                List.of("bytes=131072-196607"),
                hub.downloads().stream().map(LocalHub.Request::range).toList());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ":Q8_0"})
    void aConversionIsMadeAgain(String type) throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        Path file = Models.resolve("hf.co/" + LocalHub.REPOSITORY + type, environment());
        byte[] converted = Files.readAllBytes(file);

        rotAndRestore(file);

        assertArrayEquals(converted, Files.readAllBytes(file));
    }

    /** The folder's name and the file's hash are those that the converter's first version gave. */
    @Test
    void aConversionOfTheFirstVersionIsRestoredAndUsedUntilABetterOneIsMade() throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        hub.files.put("generation_config.json", "{\"temperature\": 0.6}".getBytes(StandardCharsets.UTF_8));
        hub.files.put("additional_chat_templates/tool_use.jinja", "tools".getBytes(StandardCharsets.UTF_8));
        String name = "hf.co/" + LocalHub.REPOSITORY;
        Path file = Models.resolve(name, environment());
        Path first = Files.move(file.getParent(), file.getParent().resolveSibling("original-fff96c4b5d5d24e4"))
                .resolve(file.getFileName());
        Path source = Path.of(Files.readString(first.resolveSibling(".source")));
        ModelConverter.convert(source, first, null, ModelConverter.FIRST_VERSION, (_, _) -> {});

        rotAndRestore(first);
        assertEquals(
                "01f171af64093aae82620f19f164ae5673b940172accbe16fa4be0565293a068",
                Hash256.sha256(Files.readAllBytes(first)).toHex());

        Path away = Files.createDirectory(directory.resolve("away"));
        List<String> weights = hub.files.keySet().stream()
                .filter(each -> each.endsWith(".safetensors"))
                .toList();
        for (String part : weights) {
            Files.move(source.resolve(part), away.resolve(part));
        }
        assertEquals(first, Models.resolve(name, environment()));
        for (String part : weights) {
            Files.move(away.resolve(part), source.resolve(part));
        }
        assertEquals(file, Models.resolve(name, environment()));
        try (ModelFile renewed = ModelFile.open(file)) {
            assertEquals("tools", renewed.header().text("tokenizer.chat_template.tool_use"));
        }
        assertTrue(Files.exists(first));
    }

    @Test
    void aWebDownloadComesAgainAndStaysAsItIsIfTheServerHasAnotherFileNow() throws IOException {
        try (var server = new LocalHub();
                var log = new CapturedLog()) {
            System.arraycopy(new byte[] {'G', 'G', 'U', 'F'}, 0, bytes, 0, 4);
            server.fault = exchange -> LocalHub.range(exchange, bytes);
            Path file = Models.resolve(server.endpoint() + "/m.bin", environment());
            rotAndRestore(file);
            assertArrayEquals(bytes, Files.readAllBytes(file));

            server.fault = exchange -> LocalHub.range(exchange, new byte[bytes.length]);
            rotAndRestore(file);
            log.awaitLine(".*m.bin could not be restored.*other bytes.*");
            assertEquals(bytes[bytes.length / 2 + 1], Files.readAllBytes(file)[bytes.length / 2 + 1]);
        }
    }

    @Test
    void aUsersOwnFileIsLeftAlone() throws IOException {
        Path file = Files.write(directory.resolve("own.gguf"), bytes);

        rotAndRestore(file);

        bytes[bytes.length / 2] ^= -1;
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals(List.of(), hub.requests);
    }

    private Environment environment() {
        return Environment.ofProcess().withVariables(variables);
    }
}
