package shoal.verticles.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.cpu.Cores;
import tools.jackson.databind.json.JsonMapper;

class TypedValueTest {
    @TempDir
    Path directory;

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        compute.memoryBytes     | 3G         | 3221225472
        compute.memoryBytes     | 8GB        | 8000000000
        compute.memoryBytes     | 8 gib      | 8589934592
        compute.memoryBytes     | 1.5G       | 1610612736
        compute.memoryBytes     | 1,5 GB     | 1500000000
        compute.memoryBytes     | 8.000.000  | 8000000
        compute.contextLength   | 32.000     | 32000
        compute.memoryBytes     | 1,500M     | 1572864000
        compute.memoryBytes     | 0,125G     | 134217728
        compute.memoryBytes     | auto       | 0
        store.quotaBytes        | off        | 0
        store.quotaBytes        | unlimited  | 0
        upload.bytesPerSecond   | 2MB/s      | 2000000
        compute.contextLength   | 32k        | 32768
        compute.contextLength   | 32,768     | 32768
        upload.bytesPerSecond   | 100Mb/s    | 12500000
        upload.bytesPerSecond   | 1 Gbit/s   | 125000000
        api.keyFile             | off        | null
        relay.use               | none       | []
        coordinator.mmproj      | off        | "none"
        audit.percent           | 50%        | 50
        api.keepAliveSeconds    | 1h30m      | 5400
        api.keepAliveSeconds    | 10 minutes | 600
        api.keepAliveSeconds    | forever    | -1
        api.keepAliveSeconds    | -1m        | -1
        compute.givesWay        | OFF        | false
        wake.enabled            | yes        | true
        wake.enabled            | 1          | true
        coordinator.groups      | off        | "never"
        compute.cache           | Q8_0       | "q8_0"
        compute.device          | CUDA       | "cuda:0"
        compute.device          | off        | "cpu"
        health.port             | off        | null
        trace.endpoint          | off        | null
        cluster.name            | off        | "off"
        api.host                | ::1        | "::1"
        """)
    void anOptionAndAProfileTakeWhatPeopleType(String key, String typed, String json) throws IOException {
        String[] parts = key.split("\\.");
        Path file = Files.writeString(
                directory.resolve("profile.json"), "{\"" + parts[0] + "\": {\"" + parts[1] + "\": \"" + typed + "\"}}");
        Profile clean = new ProfileReader()
                .option("JSON", key, JsonMapper.shared().readTree(json))
                .read();
        for (ProfileReader reader :
                List.of(new ProfileReader().set(key + "=" + typed), new ProfileReader().file(file))) {
            assertEquals(json, reader.value(key).toString());
            assertEquals(clean, reader.read());
        }
    }

    @Test
    void aShareIsOfThisMachine() {
        Profile profile = new ProfileReader()
                .set("compute.memoryBytes=50%")
                .set("compute.threads=1%")
                .set("store.quotaBytes=100 %")
                .storeDirectory(directory.resolve("not/made/yet"))
                .read();
        assertEquals(
                Profile.Compute.machineMemoryBytes() >> 21 << 20,
                profile.compute().memoryBytes());
        assertEquals(Math.ceilDiv(Cores.count(), 100), profile.compute().threads());
        assertEquals(
                directory.toFile().getTotalSpace() >> 20 << 20, profile.store().quotaBytes());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        compute.memoryBytes=3Q            | such as 512M, 3G, 8GB or 50%
        compute.memoryBytes=150%          | such as 512M
        compute.memoryBytes=0%            | such as 512M
        coordinator.draft=off             | coordinator.drafting
        compute.memoryBytes=-1G           | such as 512M
        compute.memoryBytes=99999999999T  | such as 512M
        compute.memoryBytes=              | such as 512M
        compute.memoryBytes=1.5           | such as 512M
        compute.contextLength=1.0001k     | such as 32k
        compute.contextLength=50%         | such as 32k
        prefix.quotaBytes=unlimited       | a number of bytes
        api.port=off                      | a whole number 0..65535
        api.keepAliveSeconds=soon         | 5m
        compute.device=nvidia             | cuda:0
        wake.enabled=perhaps              | on or off
        api.host=127.0.0.1:11434          | a host alone, such as 127.0.0.1. The port is api.port
        quic.host=http://desk             | such as desk.
        health.host=[::1]:80              | such as ::1.
        """)
    void aRefusalShowsWhatIsAllowed(String assignment, String expected) {
        String refusal = assertThrows(
                        ProfileException.class,
                        () -> new ProfileReader().set(assignment).read())
                .getMessage();
        assertTrue(refusal.contains(expected), refusal);
    }

    @Test
    void aSizeIsShownAsItCanBeTypedAgain() {
        for (String typed : List.of("0", "16", "3G", "8GB", "1.5G", "900M", "2T")) {
            assertEquals(typed, Amounts.sizeText(Amounts.bytes(typed)));
        }
        new Random(1)
                .longs(1000, 0, 1L << 44)
                .forEach(bytes -> assertEquals(bytes, Amounts.bytes(Amounts.sizeText(bytes))));
    }
}
