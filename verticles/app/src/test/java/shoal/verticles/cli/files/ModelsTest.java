package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.cli.Checkout;
import shoal.verticles.cli.OllamaFolder;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.fileserver.FileServerVerticle;
import shoal.verticles.hub.ExternalModel;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.progress.Progress;

/** Models that are named by where they lie: other programs' folders, the store, and magnet links. */
final class ModelsTest {
    private static final String WEIGHTS = "1".repeat(64);
    private static final String PROJECTOR = "2".repeat(64);

    @TempDir
    private Path home;

    private final Map<String, String> variables = new HashMap<>();

    @BeforeEach
    void useAnEmptyHome() {
        variables.putAll(Map.of("HOME", home.toString(), "SHOAL_STORE", "~/store", "HF_HUB_OFFLINE", "1"));
    }

    @ParameterizedTest
    @CsvSource({
        "'', .lmstudio/models/who/repo/m.gguf, who/repo/m.gguf",
        "'', .cache/lm-studio/models/who/repo/m.GGUF, who/repo/m.GGUF",
        "USERPROFILE, there/.lmstudio/models/who/repo/m.gguf, who/repo/m.gguf",
        "'', .cache/llama.cpp/who_repo_m.gguf, who_repo_m.gguf",
        "'', Library/Caches/llama.cpp/who_repo_m.gguf, who_repo_m.gguf",
        "LOCALAPPDATA, there/llama.cpp/who_repo_m.gguf, who_repo_m.gguf",
        "XDG_CACHE_HOME, there/llama.cpp/who_repo_m.gguf, who_repo_m.gguf",
        "LLAMA_CACHE, there/models--who--repo/snapshots/c/m.gguf, hf.co/who/repo@c:m.gguf",
        "HF_HOME, there/hub/models--who--repo/snapshots/c/q8/m.gguf, hf.co/who/repo@c:q8/m.gguf"
    })
    void aListedNameIsTheFileWhereItLies(String variable, String path, String name) throws IOException {
        variables.put(variable, home.resolve("there").toString());
        Path file = write(path, "GGUF");
        write(path + ".downloadInProgress", "GGUF");
        write(path + "-00001-of-00002.gguf", "GGUF");
        assertEquals(List.of(name), listed().stream().map(ExternalModel::name).toList());
        assertTrue(Files.isSameFile(file, Models.resolve(name, environment())));
    }

    @Test
    void aWebAddressIsDownloadedOnce() throws IOException {
        byte[] model = Files.readAllBytes(Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf"));
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/m.gguf", exchange -> {
            exchange.sendResponseHeaders(200, model.length);
            exchange.getResponseBody().write(model);
            exchange.close();
        });
        server.start();
        String address = "http://127.0.0.1:" + server.getAddress().getPort() + "/m.gguf";
        Path file;
        try {
            file = Models.resolve(address, environment());
            String said = assertThrows(
                            IOException.class, () -> Models.resolve(address.replace("/m.", "/other."), environment()))
                    .getMessage();
            assertTrue(said.contains("404"), said);
        } finally {
            server.stop(0);
        }
        assertArrayEquals(model, Files.readAllBytes(file));
        assertEquals(file, Models.resolve(" <" + address + ">", environment()));
    }

    @Test
    void followsLmStudiosPointerAndSettings() throws IOException {
        write(".lmstudio-home-pointer", home.resolve("moved") + "\r\n");
        write("moved/settings.json", "\uFEFF{\"downloadsFolder\": \"~/my models\"}");
        assertTrue(
                Files.isSameFile(write("my models/a/b/m.gguf", "GGUF"), Models.resolve("a/b/m.gguf", environment())));
    }

    @Test
    void knowsOllamasBlobsByTheirNames() throws IOException {
        variables.put("OLLAMA_MODELS", "~/o");
        Path blob = write("o/blobs/sha256-" + WEIGHTS, "GGUF");
        Path projector = write("o/blobs/sha256-" + PROJECTOR, "GGUF");
        String manifest = """
            {"layers": [{"mediaType": "application/vnd.ollama.image.projector", "digest": "sha256:%s"},
                        {"mediaType": "application/vnd.ollama.image.model", "digest": "sha256:%s"}]}""";
        String library = "o/manifests/registry.ollama.ai/library/";
        write(library + "small/latest", manifest.formatted(PROJECTOR, WEIGHTS));
        write("o/manifests/hf.co/who/repo/Q8_0", manifest.formatted("", WEIGHTS));
        write(library + "unfinished/8b", manifest.formatted("", "3".repeat(64)));
        write(library + "tuned/8b", manifest.replace("projector", "adapter").formatted(PROJECTOR, WEIGHTS));
        write(library + "torn/8b", "{\"lay");

        assertEquals(
                List.of("hf.co/who/repo:Q8_0", "small:latest"),
                listed().stream().map(ExternalModel::name).toList());
        assertEquals(projector.toRealPath(), listed().getLast().projector());
        for (String name :
                List.of("small", "Small:latest", "registry.ollama.ai/library/small", "hf.co/who/repo:q8_0")) {
            assertTrue(Files.isSameFile(blob, Models.resolve(name, environment())), name);
        }
        assertTrue(Models.resolve("small", environment()).endsWith("small.gguf"));
        assertRefused("unfinished:8b", "ollama pull unfinished:8b");
        assertRefused("tuned:8b", "LoRA adapter");
        write(
                "o/manifests/registry.ollama.ai/who/tuned/latest",
                manifest.replace("projector", "adapter").formatted("4".repeat(64), WEIGHTS));
        assertRefused("who/tuned", "LoRA adapter");
    }

    private void assertRefused(String name, String cause) {
        String said = assertThrows(MalformedException.class, () -> Models.resolve(name, environment()))
                .getMessage();
        assertTrue(said.contains(cause), said);
    }

    @Test
    void aModelfileAppliesOrIsSaidNotTo() throws IOException {
        variables.put("OLLAMA_MODELS", "~/o");
        OllamaFolder.add(
                home.resolve("o"),
                "butler/latest",
                Map.of(
                        "system",
                        "Serve.",
                        "license",
                        "Free.",
                        "template",
                        "{{ .Prompt }}",
                        "messages",
                        "[{\"role\":\"user\",\"content\":\"Tea?\"}]",
                        "params",
                        "{\"temperature\":0.5,\"stop\":[\"User:\",\"\"],\"num_gpu\":3,\"mirostat\":1}"));
        var notes = new ArrayList<String>();
        var resolver = ModelResolver.forClients(variables, new ResolveListener() {
            @Override
            public void note(String line) {
                notes.add(line);
            }

            @Override
            public void progress(Progress now) {}
        });
        assertEquals(
                new ModelPreset(
                        List.of(),
                        "Serve.",
                        List.of(new ModelPreset.Message("user", "Tea?")),
                        Map.of("temperature", 0.5),
                        List.of("User:"),
                        ""),
                resolver.preset("butler"));
        assertTrue(
                notes.toString()
                        .matches(
                                ".*butler:latest.*stop text \"\".*num_gpu 3.*mirostat 1.*Go template[^,]*, or of --chat-template\\)]"),
                notes::toString);
        assertEquals(ModelPreset.NONE, resolver.preset(Checkout.MODEL.toString()));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMagnetLinkIsFetchedOnceAndThenHasAName(boolean fromPeer) throws IOException {
        String link;
        Path fetched;
        try (CommandPeer seeder = CommandPeer.open(
                Environment.ofProcess(), home.resolve("seeder"), new Endpoint("127.0.0.1", 0), null, List.of())) {
            link = new MagnetLink(
                            seeder.store
                                    .adoption()
                                    .adopt(Checkout.MODEL)
                                    .metainfo()
                                    .infoHash(),
                            null,
                            List.of())
                    .toString();
            var web = new FileServerVerticle(seeder.store, seeder.bus, seeder.profile.upload(), "127.0.0.1", 0);
            BlockingWait.await(
                    seeder.deploy(new PieceServerVerticle(seeder.endpoint, seeder.store, seeder.bus, seeder.profile)));
            BlockingWait.await(seeder.deploy(web));
            link += fromPeer ? "&x.pe=" + seeder.endpoint.bound() : "&ws=http://127.0.0.1:" + web.port() + "/files/";
            fetched = Models.resolve(link, environment());
        }
        assertEquals(-1, Files.mismatch(Checkout.MODEL, fetched));
        String digits = TorrentLink.parseMagnet(link).hashForShoal().toHex().substring(0, 16);
        for (String name : List.of(link, "stories-q8_0.gguf", digits)) {
            assertEquals(fetched, Models.resolve(name, environment()));
        }
    }

    @Test
    void aMagnetLinkNeedsNoPeerForWhatAnotherProgramHas() throws IOException {
        Metainfo model = TorrentCommand.hash(Environment.ofProcess(), Checkout.MODEL);
        String link = new MagnetLink(model.infoHash(), model.name(), List.of()).toString();
        Path copy = Files.copy(
                Checkout.MODEL,
                Files.createDirectories(home.resolve(".cache/llama.cpp")).resolve("x.gguf"));
        assertTrue(Files.isSameFile(copy, Models.resolve(link, environment())));
    }

    /** A machine that runs the tests may have Ollama's service installed. */
    private List<ExternalModel> listed() throws IOException {
        Path real = home.toRealPath();
        return new ExternalModelScanner(variables)
                .models().stream()
                        .filter(model -> model.path().startsWith(real))
                        .toList();
    }

    private Path write(String path, String text) throws IOException {
        Files.createDirectories(home.resolve(path).getParent());
        return Files.writeString(home.resolve(path), text);
    }

    private Environment environment() {
        return Environment.ofProcess().withVariables(variables);
    }
}
