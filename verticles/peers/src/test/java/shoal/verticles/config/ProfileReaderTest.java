package shoal.verticles.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class ProfileReaderTest {
    private final List<String> warnings = new ArrayList<>();

    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(strings = {"rendezvous", "node", "coordinator"})
    void theSamplesAreRight(String role) {
        Path samples = Path.of(System.getProperty("shoal.repository", "..")).resolve("config");
        Profile profile =
                new ProfileReader().file(samples.resolve(role + ".json")).read();
        assertEquals(role, profile.role());
        assertTrue(profile.quic().isLoopback());
        assertNull(profile.cluster().host(), "the bus follows --listen-addr");
    }

    /** The defaults alone never show whether such a key's value fits its record. */
    @Test
    void everyKeyThatIsNullAtFirstTakesAValue() throws IOException {
        JsonNode schema = JsonMapper.shared()
                .readTree(Files.readString(Path.of(System.getProperty("shoal.repository"), "config/schema.json")));
        var tried = new ArrayList<String>();
        schema.path("properties")
                .properties()
                .forEach(section -> section.getValue()
                        .path("properties")
                        .properties()
                        .forEach(key -> {
                            if (key.getValue().path("default").isNull()) {
                                String value = Map.of("boolean", "true", "integer", "1", "string", "x")
                                        .get(key.getValue().path("type").path(0).asString());
                                String assignment = section.getKey() + "." + key.getKey() + "=" + value;
                                var reader =
                                        new ProfileReader().set("shard.total=2").set(assignment);
                                assertTrue(reader.read().toString().contains(key.getKey() + "=" + value), assignment);
                                tried.add(assignment);
                            }
                        }));
        assertTrue(tried.contains("relay.serve=true"), tried::toString);
    }

    @Test
    void whatIsThereByDefaultKeepsToTheSchema() {
        Profile checked = new ProfileReader().set("torrent.stallSeconds=120").read();
        assertEquals(checked, new ProfileReader().read());
        assertEquals(
                Path.of("a b"),
                new ProfileReader()
                        .storeDirectory(Path.of("a b"))
                        .read()
                        .store()
                        .directoryPath());
    }

    @Test
    void everyKindOfValueFindsItsPlace() {
        Profile profile = new ProfileReader()
                .set("store.quotaBytes=5000000000")
                .set("store.seedDirectory=s")
                .set("store.lookIn=a,b")
                .set("shard.id=null")
                .set("upload.httpPort=0")
                .set("torrent.autoLoad=false")
                .read();
        assertEquals(5_000_000_000L, profile.store().quotaBytes());
        assertEquals("s", profile.store().seedDirectory());
        assertNull(profile.store().shardsDirectory());
        assertEquals(List.of("a", "b"), profile.store().lookIn());
        assertNull(profile.shard().id());
        assertEquals(0, profile.upload().httpPort());
        assertFalse(profile.torrent().autoLoad());
    }

    @Test
    void theCommandLineWinsOverTheFile() throws IOException {
        Path file =
                Files.writeString(directory.resolve("p.json"), "{\"quic\":{\"port\":7},\"cluster\":{\"name\":\"a\"}}");
        Profile profile = new ProfileReader()
                .file(file)
                .set("quic.port=8")
                .set("cluster.name=42")
                .set("bootstrap=127.0.0.1:1,/ip4/127.0.0.1/tcp/51820")
                .set("shard.id=3")
                .set("torrent.enabled=true")
                .read();
        assertEquals(8, profile.quic().port());
        assertEquals("42", profile.cluster().name());
        assertEquals(3, profile.shard().id());
        assertEquals(
                List.of(new Endpoint("127.0.0.1", 1), new Endpoint("127.0.0.1", 51820)), profile.bootstrapEndpoints());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"quic\":{\"port\":70000}} | quic.port is 70000, allowed is a whole number 0..65535.",
                "{\"quic\":{\"prot\":1}} | quic.prot is no key of a profile; known here are host, port, advertise.",
                "{\"qiuc\":1} | qiuc is no key of a profile; known here are role, quic, bootstrap,",
                "{\"log\":{\"level\":\"loud\"}} | log.level is \"loud\", allowed is one of error, warn, info, debug, trace.",
                "{\"bootstrap\":\"x\"} | bootstrap is \"x\", allowed is an array.",
                "{\"upload\":{\"bytesPerSecond\":-1}} | upload.bytesPerSecond is -1, allowed is a number of bytes 0..",
                "{\"cluster\":{\"name\":\"\"}} | allowed is a text that is not empty, of at most 64 characters.",
                "[] | is no JSON object.",
                "{ | is no JSON at line 1",
            })
    void aWrongProfileNamesFileAndKey(String json, String message) throws IOException {
        Path file = Files.writeString(directory.resolve("p.json"), json);
        var failure = assertThrows(
                ProfileException.class, () -> new ProfileReader().file(file).read());
        assertTrue(failure.getMessage().startsWith(file.toString()), failure.getMessage());
        assertTrue(failure.getMessage().contains(message), failure.getMessage());
        assertEquals(1, failure.getMessage().lines().count());
    }

    @Test
    void aWrongOptionNamesTheOption() {
        var failure = assertThrows(
                ProfileException.class,
                () -> new ProfileReader().set("quic.port=abc").read());
        assertEquals(
                "--set quic.port: quic.port is \"abc\", allowed is a whole number 0..65535.", failure.getMessage());
        var unknown = assertThrows(
                ProfileException.class,
                () -> new ProfileReader().set("quic.prt=1").read());
        assertTrue(unknown.getMessage().startsWith("--set quic.prt: quic.prt is no key"), unknown.getMessage());
    }

    private Profile read(String json) throws IOException {
        return new ProfileReader(
                        Home.of("/home/ann", "?"), Environment.ofProcess().defaultStore(), warnings::add)
                .file(Files.writeString(directory.resolve("p.json"), json))
                .read();
    }

    @Test
    void aTildeIsTheHomeDirectoryInEveryPathAndNowhereElse() throws IOException {
        Profile profile = read("""
                {"cluster": {"name": "~/n", "secretFile": "~/s"}, "api": {"keyFile": "~\\keys\\new"},
                 "store": {"directory": "~", "shardsDirectory": "~/a", "seedDirectory": "~/b", "lookIn": ["~/c", "~d", "e/~"]}}""");
        assertEquals(
                new Profile.Store(
                        "/home/ann", "/home/ann/a", "/home/ann/b", 0, List.of("/home/ann/c", "~d", "e/~"), true),
                profile.store());
        assertEquals("/home/ann/s", profile.cluster().secretFile());
        assertEquals("/home/ann/keys/new", profile.api().keyFile());
        assertEquals("~/n", profile.cluster().name());
    }

    @Test
    void aUserWithoutAHomeNeedsOneOnlyForATilde() {
        assertEquals("/home/bo/x", Home.of("", "/home/bo").expand("~/x"));
        var reader = new ProfileReader(Home.of("", "?"), Environment.ofProcess().defaultStore(), warnings::add);
        assertEquals("models_cache", reader.read().store().directory());
        assertEquals(
                "this user has no home directory. Set HOME, or write ~/x as a full path.",
                assertThrows(ProfileException.class, reader.set("store.directory=~/x")::read)
                        .getMessage());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"C:\\new\\table", "C:\\users\\Jörg", "D:\\", "D:\\my models\\", "\\\\nas\\films", "models\\new"})
    void aWindowsPathIsTheSameWithAndWithoutEscapes(String path) throws IOException {
        for (String written : List.of(path, path.replace("\\", "\\\\").replace("ö", "\\u00f6"))) {
            Profile profile = read("""
                    {"store": {"directory": "@", "lookIn": ["@", "a\\"b", "@"]}, "cluster": {"name": "a\\tb"}}""".replace("@", written));
            assertEquals(path, profile.store().directory());
            assertEquals(List.of(path, "a\"b", path), profile.store().lookIn());
            assertEquals("a\tb", profile.cluster().name());
        }
    }

    @Test
    void repeatedSectionsAreMergedAndNamed() throws IOException {
        Profile profile = read("""
                {"quic": {"port": 7, "host": "127.0.0.2"}, "shard": {"id": null},
                 "quic": {"host": "127.0.0.3"}}""");
        assertEquals(new Endpoint("127.0.0.3", 7), profile.quic().bind());
        Path file = directory.resolve("p.json");
        assertEquals(
                List.of(
                        file + ": quic stands twice (again in line 2); the keys of both count. Write it once.",
                        file + ": quic.host stands twice (again in line 2); only the last one counts. Write it once."),
                warnings);
    }

    @Test
    void aMistakeInAReplacedSectionDoesNotKeepTheProfileFromOpening() throws IOException {
        assertEquals(
                8,
                read("{\"quic\": {\"prot\": 7}, \"quic\": {\"port\": 8}}")
                        .quic()
                        .port());
        assertTrue(warnings.getFirst().contains("only the last one counts"), warnings::toString);
    }
}
