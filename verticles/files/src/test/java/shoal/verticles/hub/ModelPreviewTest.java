package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

class ModelPreviewTest {
    private static final String NAME = "hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();

    @AfterEach
    void closeHub() {
        hub.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ":Q8_0"})
    void foretellsAConversion(String type) throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        ModelPreview preview = resolver().preview(NAME + type);
        assertTrue(preview.isConverted());
        assertLittleWasAsked(preview);
        assertComesTrue(preview, NAME + type);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 256 << 10, 600_000})
    void foretellsAGgufFile(int textBytes) throws IOException {
        byte[] file = gguf(Map.of("text", new MetadataValue.Text("x".repeat(textBytes))), "a");
        hub.files.put("a b.gguf", file);
        ModelPreview preview = resolver().preview(NAME);
        assertLittleWasAsked(preview);
        assertEquals(
                Hash256.sha256(file).toHex(), preview.downloads().getFirst().sha256());
        assertEquals(
                hub.endpoint() + "/owner/model/resolve/" + hub.commit() + "/a%20b.gguf",
                preview.downloads().getFirst().url().toString());
        assertComesTrue(preview, NAME);
    }

    @Test
    void foretellsASetOnAMirrorWithoutRanges() throws IOException {
        for (int i = 0; i < 2; i++) {
            hub.files.put(
                    "q/m-0000" + (i + 1) + "-of-00002.gguf",
                    gguf(
                            Map.of(
                                    "split.no",
                                    new MetadataValue.UInt32(i),
                                    "split.count",
                                    new MetadataValue.UInt32(2),
                                    "text",
                                    new MetadataValue.Text("x".repeat(300_000))),
                            "t" + i));
        }
        hub.fault = exchange -> LocalHub.isDownload(exchange)
                && LocalHub.content(
                        exchange,
                        Objects.requireNonNull(
                                hub.files.get(exchange.getRequestURI().getPath().substring("/lfs/".length()))),
                        "");
        assertComesTrue(resolver().preview(NAME), NAME);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3, 30, 5000})
    void namesAFileThatIsCutShort(int size) {
        hub.files.put("m.gguf", Arrays.copyOf(gguf(Map.of(), "a"), size));
        Exception refusal =
                assertThrows(MalformedException.class, () -> resolver().preview(NAME));
        assertTrue(String.valueOf(refusal.getMessage()).startsWith("m.gguf: "), refusal::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "smollm2, Q4_K_M",
        "SmolLM2:LATEST, Q4_K_M",
        "' smollm2:1.7B ', Q4_K_M",
        "smollm2:1.7b-instruct-q8_0, Q8_0"
    })
    void aShortNameMeansItsRepository(String name, String type) throws IOException {
        hub.repository = "HuggingFaceTB/SmolLM2-1.7B-Instruct";
        hub.files.putAll(SmallCheckpoint.files(1));
        assertEquals(resolver().resolve(hub.repository + ":" + type), resolver().resolve(name));
    }

    private void assertLittleWasAsked(ModelPreview preview) {
        long asked = hub.downloads().stream()
                .map(request -> request.range().split("[=-]", -1))
                .mapToLong(range -> Long.parseLong(range[2]) - Long.parseLong(range[1]))
                .sum();
        assertTrue(asked < preview.downloads().getFirst().size() / 3, asked + " bytes");
    }

    private void assertComesTrue(ModelPreview preview, String name) throws IOException {
        assertFalse(preview.isHere());
        assertTrue(preview.downloads().stream().noneMatch(ModelPreview.Download::isCached));
        ModelPreview real = ModelPreview.of(resolver().resolve(name));
        assertEquals(real.path(), preview.path());
        assertEquals(real.size(), preview.size());
        assertEquals(real.header().tensors(), preview.header().tensors());
        assertEquals(real.header().metadata(), preview.header().metadata());
        hub.requests.clear();
        assertTrue(resolver().preview(name).downloads().stream().allMatch(ModelPreview.Download::isCached));
        assertEquals(List.of(), hub.requests);
    }

    private static byte[] gguf(Map<String, MetadataValue> metadata, String tensor) {
        var written = GgufWriter.write(
                new TreeMap<>(metadata), List.of(new TensorInfo(tensor, List.of(1L << 20), GgmlType.F32, 0)));
        return Arrays.copyOf(written.header(), (int) written.fileSize());
    }

    private ModelResolver resolver() {
        return ModelResolver.forClients(
                Map.of("HF_ENDPOINT", hub.endpoint(), "HOME", directory.toString(), "HF_HOME", directory.toString()),
                ResolveListener.SILENT);
    }
}
