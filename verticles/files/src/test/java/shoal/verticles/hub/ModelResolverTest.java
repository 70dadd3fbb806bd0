package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.verticles.progress.Progress;
import shoal.verticles.web.ResumableDownload;
import tools.jackson.databind.json.JsonMapper;

class ModelResolverTest {
    private static final String NAME = "hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();
    private final Map<String, String> environment = new HashMap<>();
    private final List<String> notes = new CopyOnWriteArrayList<>();
    private final List<Duration> pauses = new CopyOnWriteArrayList<>();
    private final SplittableRandom random = new SplittableRandom(7);
    private Duration patience = Duration.ZERO;

    @BeforeEach
    void pointAtTheLocalHub() {
        environment.put("HF_ENDPOINT", hub.endpoint() + "/");
        environment.put("HF_HOME", directory.resolve("home").toString());
        environment.put(
                "HF_HUB_ETAG_TIMEOUT",
                "1500000000"); // Mirrors advise such values, which overflow an int of milliseconds.
    }

    @AfterEach
    void closeHub() {
        hub.close();
    }

    /** The module's own pom.xml lies in the working directory. */
    @Test
    void whatLiesBesideAMachineMeansNothingToItsClients() {
        ModelResolver resolver = ModelResolver.forClients(environment, new ResolveListener() {
            @Override
            public void note(String line) {}

            @Override
            public void progress(Progress now) {}
        });

        String refusal = assertThrows(IOException.class, () -> resolver.resolve("pom.xml"))
                .getMessage();

        assertTrue(refusal.startsWith("pom.xml does not exist"), refusal);
    }

    @Test
    void anAdapterBesideWholeWeightsIsNamed() throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        hub.files.put("adapter_model.safetensors", new byte[8]);
        resolve(NAME);
        assertTrue(
                notes.stream().anyMatch(note -> note.contains("adapter_model.safetensors is not applied")),
                notes::toString);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, (1 << 20) - 1, 1 << 20, (2 << 20) + 1})
    void downloadsIntoTheHubClientsLayoutAndThenNeedsNoNetwork(int size) throws IOException {
        byte[] bytes = publish("a b+c.gguf", size);
        Path file = resolve(NAME);
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals(cached("snapshots/" + hub.commit() + "/a b+c.gguf"), file);
        assertEquals(Path.of("../../blobs", Hash256.sha256(bytes).toHex()), Files.readSymbolicLink(file));
        assertEquals(hub.commit(), Files.readString(cached("refs/main")));
        hub.requests.clear();
        assertEquals(file, resolve(LocalHub.REPOSITORY));
        assertEquals(file, resolve(NAME + "@" + hub.commit()));
        assertEquals(List.of(), hub.requests);
    }

    @ParameterizedTest
    @ValueSource(strings = {":q8_0", "/tree/refs%2Fpr%2F1/q8", "/blob/main/q8/m-Q8_0-00002-of-00002.gguf"})
    void bringsAWholeSetFromALaterPageOfARenamedRepository(String suffix) throws IOException {
        List.of("m-Q2_K.gguf", "m-Q4_K_M.gguf", "mmproj-Q8_0.gguf", "README.md").forEach(name -> publish(name, 10));
        byte[] first = publish("q8/m-Q8_0-00001-of-00002.gguf", 100);
        byte[] second = publish("q8/m-Q8_0-00002-of-00002.gguf", 100);
        Path file = resolve("hf.co/" + LocalHub.FORMER_NAME + suffix);
        assertArrayEquals(first, Files.readAllBytes(file));
        assertArrayEquals(second, Files.readAllBytes(file.resolveSibling("m-Q8_0-00002-of-00002.gguf")));
        assertEquals(2, hub.downloads().size());
    }

    @Test
    void asksForAFileAboveFiftyGigabytesInBoundedRanges() throws IOException {
        long size = 465_000_000_000L;
        var address = new HubAddress(LocalHub.REPOSITORY, "main", "", "");
        publish("m.gguf", 10);
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.status(exchange, 400, "X", "");
        var client = new HubClient(
                new HubSettings(environment),
                address,
                new ResolveListener() {
                    @Override
                    public void note(String line) {}

                    @Override
                    public void progress(Progress now) {}
                },
                pauses::add);
        var file = new HubFile("m.gguf", size, "0".repeat(40), "0".repeat(64), "");
        IOException refusal =
                assertThrows(IOException.class, () -> client.download(hub.commit(), file, directory.resolve("part")));
        assertEquals(List.of(new LocalHub.Request("/lfs/m.gguf", "bytes=0-8589934591", "")), hub.downloads());
        assertTrue(refusal.getMessage().contains("'hf download owner/model m.gguf'"), refusal::getMessage);
    }

    @Test
    void goesOnRangeByRangeWhereTheServerRefusesAWholeFile() throws IOException {
        byte[] bytes = publish("m.gguf", 2_500_001);
        hub.fault = exchange -> {
            String range = String.valueOf(exchange.getRequestHeaders().getFirst("Range"));
            if (!LocalHub.isDownload(exchange) || !range.matches("bytes=\\d+-\\d+")) {
                return LocalHub.isDownload(exchange) && LocalHub.status(exchange, 400, "X", "");
            }
            int first = Integer.parseInt(range.split("[=-]", -1)[1]);
            int count = Math.min(500_000, bytes.length - first); // A server may send less than was asked for.
            exchange.getResponseHeaders()
                    .set("Content-Range", "bytes " + first + "-" + (first + count - 1) + "/" + bytes.length);
            exchange.sendResponseHeaders(206, count);
            exchange.getResponseBody().write(bytes, first, count);
            return true;
        };
        assertArrayEquals(bytes, Files.readAllBytes(resolve(NAME)));
        assertEquals(List.of(), pauses);
        assertEquals(
                2,
                hub.requests.stream()
                        .filter(request -> request.path().contains("/resolve/"))
                        .count(),
                "the ranges reuse the signed address");
    }

    @Test
    void saysWhatIsNotThere() {
        publish("m-Q4_K_M.gguf", 10);
        publish("m-Q8_0-00001-of-00002.gguf", 10);
        assertRefused("owner/typo", "no path here and no repository", "HF_TOKEN");
        assertRefused(NAME + "@v9", "no branch, tag or commit 'v9'");
        assertRefused(NAME + ":Q5_0", "no quantisation 'Q5_0'", "Q4_K_M, Q8_0.");
        assertRefused(NAME + "/blob/main/x.gguf", "no file or folder 'x.gguf'", "Q4_K_M");
        assertRefused(NAME + ":Q8_0", "lacks m-Q8_0-00002-of-00002.gguf");
        assertEquals(List.of(), hub.downloads());
    }

    @Test
    void sendsTheTokenToTheHubAlone() throws IOException {
        publish("m.gguf", 10);
        hub.gated = true;
        hub.editEntry = entry -> entry.withObjectProperty("lfs").put("oid", "*".repeat(64));
        assertRefused(NAME, "is gated");
        hub.editEntry = _ -> {};
        assertRefused(NAME, "is gated", "HF_TOKEN");
        environment.put("HF_TOKEN", "hf_expired");
        assertRefused(NAME, "does not accept the access token");
        environment.put("HF_TOKEN", LocalHub.TOKEN);
        resolve(NAME);
        assertEquals(List.of(new LocalHub.Request("/lfs/m.gguf", "", "")), hub.downloads());
    }

    @Test
    void waitsAsLongAsTheHubAsksButNotForAnHour() throws IOException {
        publish("m.gguf", 10);
        hub.fault = exchange -> LocalHub.status(exchange, 429, "Retry-After", "3600");
        assertRefused(NAME, "too many requests", "3600 s", "Try again later");
        hub.fault = exchange -> pauses.isEmpty()
                ? LocalHub.status(exchange, 429, "RateLimit", "\"api\";r=0;t=55")
                : pauses.size() == 1
                        && LocalHub.isDownload(exchange)
                        && LocalHub.status(exchange, 429, "Retry-After", "7");
        resolve(NAME);
        assertEquals(List.of(Duration.ofSeconds(56), Duration.ofSeconds(7)), pauses);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void goesOnAfterABrokenConnection(boolean serverGivesRanges) throws IOException {
        byte[] bytes = publish("m.gguf", 2_000_000);
        hub.fault = exchange -> LocalHub.isDownload(exchange)
                && (pauses.isEmpty()
                        ? LocalHub.beginning(exchange, bytes, 1_234_567)
                        : !serverGivesRanges && LocalHub.content(exchange, bytes, ""));
        assertArrayEquals(bytes, Files.readAllBytes(resolve(NAME)));
        assertEquals(
                List.of("", "bytes=1234567-"),
                hub.downloads().stream().map(LocalHub.Request::range).toList());
        assertEquals(
                1,
                hub.requests.stream()
                        .filter(request -> request.path().contains("/resolve/"))
                        .count(),
                "the signed target is used again");
    }

    @Test
    void anHourWithoutNetworkCostsThatHourAndNoByte() throws IOException {
        byte[] bytes = publish("m.gguf", 1000);
        patience = Duration.ofHours(2);
        hub.fault = exchange -> hub.downloads().size() == 1 && pauses.isEmpty()
                ? LocalHub.beginning(exchange, bytes, 400)
                : !pauses.isEmpty() && waited().toHours() < 1 && LocalHub.status(exchange, 502, "X", "");
        assertArrayEquals(bytes, Files.readAllBytes(resolve(NAME)));
        assertEquals("bytes=400-", hub.downloads().getLast().range());
        assertTrue(waited().toSeconds() <= 3610, waited()::toString);
        assertEquals("waiting for the network: the server answers 502", notes.getLast());
    }

    @Test
    void patienceEndsAndExcusesNeitherAWrongNameNorAServerThatNeverGetsFurther() {
        byte[] bytes = publish("m.gguf", 1000);
        patience = Duration.ofMinutes(5);
        assertRefused("hf.co/owner/misspelt", "no repository");
        assertEquals(List.of(), pauses);
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.beginning(exchange, bytes, 400);
        assertRefused(NAME, "the download will resume");
        assertEquals(1 + ResumableDownload.ATTEMPTS, hub.downloads().size());
        pauses.clear();
        hub.close();
        assertRefused(NAME, "nothing answers there");
        assertEquals(5, waited().plusSeconds(1).toMinutes());
    }

    private Duration waited() {
        return pauses.stream().reduce(Duration.ZERO, Duration::plus);
    }

    @Test
    void takesNoHalfFileAndReplacesADamagedOne() throws IOException {
        byte[] bytes = publish("m.gguf", 1000);
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.beginning(exchange, new byte[1000], 400);
        assertRefused(NAME, "the download will resume");
        hub.fault = _ -> false;
        hub.requests.clear();
        assertArrayEquals(bytes, Files.readAllBytes(resolve(NAME)));
        assertEquals(
                List.of("bytes=400-", ""),
                hub.downloads().stream().map(LocalHub.Request::range).toList());
    }

    @Test
    void keepsNothingThatDiffersFromTheList() {
        publish("m.gguf", 1000);
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.content(exchange, new byte[1000], "");
        assertRefused(NAME, "m.gguf arrived with the hash");
        hub.fault = exchange -> LocalHub.isDownload(exchange) && LocalHub.content(exchange, new byte[134], "");
        assertRefused(NAME, "with 1,000 bytes, but the server offers 134");
        hub.fault = exchange -> LocalHub.isDownload(exchange)
                && LocalHub.content(exchange, "<html>Log in".getBytes(StandardCharsets.UTF_8), "");
        assertRefused(NAME, "/lfs/m.gguf sends a web page in place of m.gguf");
        assertArrayEquals(new String[0], cached("blobs").toFile().list());
    }

    @ParameterizedTest
    @CsvSource({
        "path, ../m.gguf, leaves the",
        "path, /m.gguf, leaves the",
        "path, a\\..\\..\\m.gguf, leaves the",
        "oid, ../m, valid size and hash",
        "size, -5, valid size and hash",
        "size, 17000000000000, 'needs 17,000.00 GB'"
    })
    void refusesByTheListAlone(String field, String value, String cause) {
        publish("m.gguf", 10);
        hub.editEntry = entry -> entry.put(field, value);
        assertRefused(NAME, cause);
        assertEquals(List.of(), hub.downloads());
    }

    @Test
    void refusesAServerThatIsNoHubOrNeverEnds() {
        hub.fault = exchange -> LocalHub.content(exchange, "<html>Log in".getBytes(StandardCharsets.UTF_8), "");
        assertRefused(NAME, "does not answer as the hub's API does");
        hub.fault = exchange -> LocalHub.status(exchange, 302, "Location", "/again");
        assertRefused(NAME, "redirects more than");
        hub.fault = exchange -> {
            exchange.getResponseHeaders().set("Link", "<" + exchange.getRequestURI() + ">; rel=\"next\"");
            return false;
        };
        assertRefused(NAME, "does not end");
    }

    @Test
    void offlineItUsesTheCacheAndSaysWhatThatHas() throws IOException {
        publish("m-Q4_K_M.gguf", 10);
        publish("m-Q8_0.gguf", 10);
        Path file = resolve(NAME + ":Q8_0");
        hub.requests.clear();
        environment.put("HF_HUB_OFFLINE", "true");
        assertRefused(NAME + ":Q4_K_M", "HF_HUB_OFFLINE", "The cache has Q8_0");
        assertEquals(List.of(), hub.requests);
        environment.remove("HF_HUB_OFFLINE");
        hub.close();
        assertRefused(NAME + ":Q4_K_M", "nothing answers there", "The cache has Q8_0");
        environment.put("SHOAL_HUB_REFRESH", "1");
        assertEquals(file, resolve(NAME + ":Q8_0"));
        Files.delete(cached("trees/" + hub.commit() + ".json")); // Older clients write none.
        assertEquals(file, resolve(NAME + ":Q8_0"));
    }

    @Test
    void usesAnOlderClientsCacheOfARepositoryThatIsGone() throws IOException {
        Path file = Files.createFile(
                Files.createDirectories(cached("snapshots/" + hub.commit())).resolve("m.gguf"));
        Files.writeString(Files.createDirectories(cached("refs")).resolve("main"), hub.commit());
        hub.fault = exchange -> LocalHub.status(exchange, 401, "X-Error-Code", "RepoNotFound");
        assertEquals(file, resolve(NAME));
    }

    @Test
    void movesToANewCommitOnlyWhenAskedAndOnlyIfItArrives() throws IOException {
        byte[] old = publish("m.gguf", 10);
        resolve(NAME);
        byte[] updated = publish("m.gguf", 10);
        environment.put("SHOAL_HUB_REFRESH", "1");
        hub.gated = true;
        assertRefused(NAME, "is gated");
        hub.gated = false;
        environment.remove("SHOAL_HUB_REFRESH");
        assertArrayEquals(old, Files.readAllBytes(resolve(NAME)));
        environment.put("SHOAL_HUB_REFRESH", "1");
        assertArrayEquals(updated, Files.readAllBytes(resolve(NAME)));
        publish("README.md", 10);
        assertEquals(cached("snapshots/" + hub.commit() + "/m.gguf"), resolve(NAME));
        assertEquals(2, hub.downloads().size(), "an unchanged file does not travel again");
    }

    @Test
    void convertsOnceAndFetchesOnlyWhatItReads() throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        List.of("pytorch_model.bin", "modeling.py", "consolidated.safetensors").forEach(name -> publish(name, 10));
        Path original = resolve(NAME);
        Path quantised = resolve(NAME + ":q8_0");
        assertTrue(Files.size(quantised) < Files.size(original));
        assertEquals(
                SmallCheckpoint.files(1).keySet(),
                Set.of(cached("snapshots/" + hub.commit()).toFile().list()));
        assertEquals(-1, Files.mismatch(quantised, resolve(folder(SmallCheckpoint.files(1)) + ":Q8_0")));
        assertEquals(
                quantised.getFileName(),
                resolve(cached("snapshots/" + hub.commit()) + ":Q8_0").getFileName());
        assertRefused(NAME + ":Q9", "no quantisation 'Q9'", "Q4_K_M");
        hub.requests.clear();
        notes.clear();
        assertEquals(original, resolve(NAME + "/blob/main/config.json"));
        assertEquals(List.of(), hub.requests);
        assertEquals(List.of(), notes);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            config.json    | (?i)llama    | zebra                                                         | zebra
            config.json    | "vocab_size" | "quantization_config": {"quant_method": "awq"}, "vocab_size"  | awq
            config.json    | "vocab_size" | "quantization_config": {"quant_method": "gptq"}, "vocab_size" | gptq
            tokenizer.json | BPE          | Unigram                                                       | Unigram
            model.safetensors.index.json | model-00001 | ../model-00001                                   | inside the model
            """)
    void refusesWhatCannotBeConvertedBeforeItsWeightsTravel(String file, String from, String to, String cause) {
        hub.files.putAll(SmallCheckpoint.files(1));
        hub.files.computeIfPresent(
                file,
                (_, bytes) -> new String(bytes, StandardCharsets.UTF_8)
                        .replaceAll(from, to)
                        .getBytes(StandardCharsets.UTF_8));
        assertRefused(NAME, LocalHub.REPOSITORY, cause);
        assertEquals(List.of(), hub.downloads());
    }

    @ParameterizedTest
    @CsvSource({"adapter_model.safetensors, LoRA", "pytorch_model.bin, pickles"})
    void refusesAdaptersAndPicklesByTheirNames(String file, String cause) {
        publish("config.json", 10);
        publish(file, 10);
        assertRefused(NAME, cause);
        assertEquals(List.of(), notes);
    }

    @Test
    void convertsAFolderAgainWhenItChangesAndDropsTheOldFile() throws IOException {
        Path folder = folder(SmallCheckpoint.files(1));
        Path weights =
                Files.setLastModifiedTime(folder.resolve("model-00002-of-00002.safetensors"), FileTime.fromMillis(0));
        Path first = resolve(folder.toString());
        byte[] before = Files.readAllBytes(first);
        assertEquals(first, resolve(weights.toString()));
        assertEquals(1, notes.size());
        folder(SmallCheckpoint.files(2));
        assertFalse(Arrays.equals(before, Files.readAllBytes(resolve(folder.toString()))));
        assertFalse(Files.exists(first));
        Files.write(weights, Arrays.copyOf(Files.readAllBytes(weights), 5000));
        assertRefused(folder.toString(), "model-00002-of-00002.safetensors");
    }

    @Test
    void anEarlierConversionStaysWhileAStoreClaimsItOrTheNewOneFails() throws IOException {
        Path folder = folder(SmallCheckpoint.files(1));
        Path weights = folder.resolve("model-00002-of-00002.safetensors");
        Files.setLastModifiedTime(weights, FileTime.fromMillis(0));
        Path kept = resolve(folder.toString()).toRealPath();
        Path list = Files.writeString(
                directory.resolve("files.json"),
                JsonMapper.shared().writeValueAsString(List.of(Map.of("paths", List.of(kept.toString())))));
        new DownloadOwnership(new HubSettings(environment), null).addUser(list);

        Files.move(directory.resolve("home/hub"), directory.resolve("cleared"));
        Path interrupted = Files.createDirectory(kept.getParent().resolveSibling("original-2.0"));
        Files.createFile(interrupted.resolve(".m.gguf.part"));

        folder(SmallCheckpoint.files(2));
        Path second = resolve(folder.toString());
        assertTrue(Files.exists(kept));
        assertFalse(Files.exists(interrupted));

        Files.write(weights, Arrays.copyOf(Files.readAllBytes(weights), 5000));
        assertRefused(folder.toString(), "model-00002-of-00002.safetensors");
        assertTrue(Files.exists(second));
    }

    @ParameterizedTest
    @CsvSource({"README.md, false", "config.json, true", "../other/m.gguf, true"})
    void aDownloadStaysWhereAnotherProgramHasLeftATrace(String trace, boolean stays) throws IOException {
        hub.files.put("m.gguf", new byte[9]);
        Path link = resolve("hf.co/" + LocalHub.REPOSITORY);
        Path blob = link.toRealPath();
        Path left = link.resolveSibling(trace).normalize();
        Files.createDirectories(left.getParent());
        Files.createSymbolicLink(left, trace.endsWith(".gguf") ? blob : Files.createFile(blob.resolveSibling("other")));
        new DownloadOwnership(new HubSettings(environment), null).delete(List.of(blob), null, Set.of());
        assertEquals(List.of(stays, stays), List.of(Files.exists(blob), Files.exists(link)));
    }

    @Test
    void choosesInAFolderOfGgufFilesAndKnowsAnLfsPointer() throws IOException {
        byte[] pointer =
                "version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 9\n".getBytes(StandardCharsets.UTF_8);
        Path folder = folder(Map.of("m-Q4_K_M.gguf", pointer, "m-Q8_0.gguf", new byte[9]));
        assertEquals(folder.resolve("m-Q8_0.gguf"), resolve(folder + ":Q8_0"));
        assertRefused(folder.toString(), "m-Q4_K_M.gguf is a Git LFS pointer", "git lfs pull");
        assertRefused(folder + "/m-Q4_K_M.gguf", "Git LFS pointer");
        assertRefused(folder + "/m-Q8_0.gguf:Q4_0", "shoal quantize");
        assertRefused("models/typo.gguf", "does not exist");
        assertEquals(List.of(), hub.requests);
    }

    @ParameterizedTest
    @ValueSource(strings = {"ranges", "no ranges", "a byte that no sample sees"})
    void anUpdateTakesUnchangedTensorsFromTheEarlierVersion(String kind) throws IOException {
        hub.files.put("m.gguf", EditedModel.original());
        resolve(NAME);
        byte[] newer = EditedModel.updated();
        if (kind.startsWith("a byte")) {
            newer[newer.length / 3]++;
        }
        hub.files.put("m.gguf", newer);
        hub.requests.clear();
        hub.fault = exchange -> LocalHub.isDownload(exchange)
                && (kind.equals("no ranges") ? LocalHub.content(exchange, newer, "") : LocalHub.range(exchange, newer));
        environment.put("SHOAL_HUB_REFRESH", "1");

        assertArrayEquals(newer, Files.readAllBytes(resolve(NAME)));
        long asked = 0;
        for (LocalHub.Request request : hub.downloads()) {
            String[] range = (request.range().isEmpty() ? "bytes=0-" : request.range()).split("[=-]");
            asked += (range.length > 2 ? Long.parseLong(range[2]) : newer.length) - Long.parseLong(range[1]);
        }
        assertEquals(kind.equals("ranges"), asked < newer.length / 5, asked + " bytes");
    }

    @Test
    void usesAnotherProgramsCopyOnlyIfItsHashIsRight() throws IOException {
        Path flat = folder(Map.of("renamed.gguf", publish("m-Q8_0.gguf", 100)));
        byte[] sameSize = publish("m-Q4_0.gguf", 100);
        environment.put("LLAMA_CACHE", flat.toString());

        Path found = resolve(NAME + ":Q8_0");
        assertTrue(found.endsWith("m-Q8_0.gguf") && Files.isSameFile(found, flat.resolve("renamed.gguf")));
        assertEquals(List.of(), hub.downloads());
        assertArrayEquals(sameSize, Files.readAllBytes(resolve(NAME + ":Q4_0")));
    }

    private byte[] publish(String path, int size) {
        var bytes = new byte[size];
        random.nextBytes(bytes);
        hub.files.put(path, bytes);
        return bytes;
    }

    private Path folder(Map<String, byte[]> files) throws IOException {
        Path folder = Files.createDirectories(directory.resolve("my model"));
        for (var file : files.entrySet()) {
            Files.write(folder.resolve(file.getKey()), file.getValue());
        }
        return folder;
    }

    private Path cached(String path) {
        return directory.resolve("home/hub/models--owner--model").resolve(path);
    }

    private Path resolve(String name) throws IOException {
        var listener = new ResolveListener() {
            @Override
            public void note(String line) {
                notes.add(line);
            }

            @Override
            public Duration patience() {
                return patience;
            }

            @Override
            public void progress(Progress now) {
                assertTrue(now.done() <= now.total());
            }
        };
        return new ModelResolver(new HubSettings(environment), listener, pauses::add, Path.of("")).resolve(name);
    }

    private void assertRefused(String name, String... parts) {
        Exception refusal = assertThrows(Exception.class, () -> resolve(name));
        assertTrue(refusal instanceof IOException || refusal instanceof MalformedException, refusal::toString);
        String message = String.valueOf(refusal.getMessage());
        for (String part : parts) {
            assertTrue(message.toLowerCase(Locale.ROOT).contains(part.toLowerCase(Locale.ROOT)), message);
        }
    }
}
