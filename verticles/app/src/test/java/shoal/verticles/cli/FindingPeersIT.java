package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;
import shoal.testkit.lab.TestNamespaces;

/** Trackers, the Mainline DHT and uTP against unmodified programs, in a network that has no way out. */
@Tag("deep")
@Tag("torrents")
final class FindingPeersIT {
    private static final String HERE = "10.88.0.1";
    private static final int BYTES = Integer.getInteger("shoal.megabytes", 3) * 1_000_000;

    @TempDir
    private Path directory;

    private Namespaces network;

    /** Other programs take one connection for each address, so each of them gets its own. */
    @BeforeEach
    void openNetwork() throws Exception {
        assumeTrue(Namespaces.succeeds("/usr/bin/python3 -c 'import libtorrent'"), "install python3-libtorrent");
        network = TestNamespaces.of("lab", "nowhere");
        network.cable("lab", HERE + "/24", "nowhere", "");
        network.run(
                "lab",
                "for i in 1 11 12 13 14; do ip addr replace 10.88.0.$i/24 dev nowhere; ip addr add fd88::$i/64 dev nowhere nodad; done;"
                        + " ip route add default via 10.88.0.2; ip -6 route add default via fd88::2");
    }

    @AfterEach
    void closeNetwork() throws InterruptedException {
        if (network != null) {
            network.close();
        }
    }

    private Path file(String name) throws IOException {
        var bytes = new byte[BYTES];
        new SplittableRandom(name.hashCode()).nextBytes(bytes);
        return Files.write(Files.createDirectories(directory.resolve("given")).resolve(name), bytes);
    }

    private Run start(String... words) throws IOException {
        return network.start("lab", List.of(words));
    }

    private Run shoal(String line) throws IOException {
        return network.start(
                "lab",
                Stream.concat(Stream.of("env", "-C", directory.toString()), Checkout.command(line.split(" ")).stream())
                        .toList());
    }

    private Run libtorrent() throws IOException {
        return start(
                "/usr/bin/python3",
                Checkout.REPOSITORY
                        .resolve("verticles/app/src/test/discovery/libtorrent_nodes.py")
                        .toString());
    }

    private Run bittorrentTracker(String... words) throws Exception {
        Stream<String> script = Stream.of(
                BrowserPrograms.node(),
                BrowserPrograms.SOURCES.resolve("tracker-programs.js").toString());
        return network.start("lab", Stream.concat(script, Stream.of(words)).toList());
    }

    private static String order(Run libtorrent, String line) throws Exception {
        libtorrent.process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
        libtorrent.process.getOutputStream().flush();
        return libtorrent.awaitNext(line.split(" ", -1)[0] + ": ").split(": ", 2)[1];
    }

    /** A line that has come or will come, since the log and standard output have no common order. */
    private static String line(Run program, String text) throws InterruptedException {
        Optional<String> earlier =
                program.output().lines().filter(line -> line.contains(text)).findFirst();
        return earlier.isPresent() ? earlier.get() : program.awaitNext(text);
    }

    private static String magnet(Run seeder) throws InterruptedException {
        String line = line(seeder, "magnet:?");
        return line.substring(line.indexOf("magnet:?"));
    }

    /** The hashes alone, so that only a tracker or the DHT can lead to the peer. */
    private static String bare(String magnet) {
        return magnet.replaceAll("&(?!xt=)[^&]*", "");
    }

    private static void awaitSuccess(Run program) throws InterruptedException {
        assertTrue(program.process.waitFor(120, TimeUnit.SECONDS) && program.process.exitValue() == 0, program::output);
    }

    private void assertTaken(Path given, String folder) throws IOException {
        assertEquals(-1, Files.mismatch(given, directory.resolve(folder).resolve(given.getFileName())));
    }

    @Test
    void theTrackerSeedsToLibtorrentAndServesBittorrentTrackersClient() throws Exception {
        Path model = file("model.bin");
        Run tracker = shoal("tracker " + model + " --listen-addr 0.0.0.0 --advertise-addr " + HERE + " --config "
                + Checkout.REPOSITORY.resolve("config/tracker.json"));
        Run client = libtorrent();
        order(client, "start 10.88.0.11 tcp");
        order(client, "encrypt 0");
        tracker.awaitNext("tracker at ws://10.88.0.1:8081 and http://10.88.0.1:8081/announce");
        String magnet = magnet(tracker);
        assertFalse(tracker.output().contains("own="), tracker.output());
        order(client, "take 0 " + directory.resolve("taken") + " " + magnet);
        assertTaken(model, "taken");
        bittorrentTracker("client", "ws://10.88.0.1:8081", "http://10.88.0.1:8081/announce")
                .awaitNext("met by both");
    }

    /** Debian's aria2 and Transmission read no hybrid, so they get the v1 torrent, which the rendezvous seeds beside it. */
    @Test
    void aRendezvousTracksAndSeedsForAria2AndTransmission() throws Exception {
        assumeTrue(
                Namespaces.succeeds("command -v aria2c && command -v transmission-cli"),
                "install aria2 and transmission-cli");
        Path model = Files.copy(
                Checkout.MODEL,
                Files.createDirectories(directory.resolve("given")).resolve("model.gguf"));
        Run rendezvous = shoal("rendezvous --tracker --set tracker.host=0.0.0.0 --seed-dir " + model.getParent()
                + " --config " + Checkout.REPOSITORY.resolve("config/rendezvous.json"));
        Path torrent = directory.resolve("v1.torrent");
        awaitSuccess(shoal("torrent " + model + " --v1 --tracker http://10.88.0.1:8081/announce --out " + torrent));
        assertTrue(magnet(rendezvous).contains("tr=ws"));

        Path settings = Files.createDirectories(directory.resolve("transmission"));
        Files.writeString(
                settings.resolve("settings.json"),
                "{\"dht-enabled\": false, \"lpd-enabled\": false, \"pex-enabled\": false, \"port-forwarding-enabled\": false}");
        Path done = Files.writeString(directory.resolve("done.sh"), "#!/bin/sh\necho whole\n");
        assertTrue(done.toFile().setExecutable(true));
        Run transmission = start(
                "transmission-cli",
                "-M",
                "-g",
                settings.toString(),
                "-w",
                settings.toString(),
                "-f",
                done.toString(),
                torrent.toString());
        transmission.awaitNext("whole");
        assertTaken(model, "transmission");
        transmission.process.destroyForcibly();

        awaitSuccess(start(
                "aria2c",
                "--no-conf",
                "--enable-dht=false",
                "--enable-dht6=false",
                "--bt-enable-lpd=false",
                "--seed-time=0",
                "--dir=" + directory.resolve("aria2"),
                torrent.toString()));
        assertTaken(model, "aria2");
    }

    @ParameterizedTest
    @CsvSource({"http, http://10.88.0.1:6969/announce", "udp, udp://10.88.0.1:6969/announce?passkey=secret123"})
    void twoNodesMeetAtBittorrentTrackersServerThatStartsLate(String kind, String url) throws Exception {
        Path model = file("model.bin");
        String options = " --public --no-dht --tracker " + url;
        Run seeder = shoal("seed " + model + options);
        String magnet = bare(magnet(seeder));
        String trouble = line(seeder, "the tracker " + kind + "://10.88.0.1:6969 cannot be used");
        Run tracker = bittorrentTracker("server", HERE, "6969");
        tracker.awaitNext(kind + " start left=0");
        Run taker = shoal("fetch " + magnet + " --out taken" + options);
        awaitSuccess(taker);
        assertTaken(model, "taken");
        tracker.awaitNext(kind + " complete");
        tracker.awaitNext(kind + " stop");
        assertEquals(
                List.of(trouble),
                seeder.output()
                        .lines()
                        .filter(line -> line.contains("cannot be used"))
                        .toList());
        assertFalse((trouble + taker.output()).contains("secret123"));
    }

    @Test
    void bareMagnetLinksAreFoundInLibtorrentsDhtAndTravelByUtp() throws Exception {
        exchangeByDhtAndUtp("10.88.0.%d", "0.0.0.0");
    }

    @Test
    void theSameWorksOverIpv6() throws Exception {
        exchangeByDhtAndUtp("[fd88::%d]", "::");
    }

    /** TCP is switched off in libtorrent. With -Dshoal.megabytes=N it prints the times, which give uTP's rate. */
    private void exchangeByDhtAndUtp(String addresses, String listenAddress) throws Exception {
        String router = String.format(Locale.ROOT, addresses, 11) + ":6881";
        String options = " --public --set torrent.dhtRouters=" + router;
        Run others = libtorrent();
        for (int host = 11; host <= 14; host++) {
            order(others, "start " + String.format(Locale.ROOT, addresses, host) + " utp " + router);
        }
        Path theirs = file("theirs.bin");
        String link = bare(order(others, "seed 2 " + theirs));
        Run taker = shoal("fetch " + link + " --out taken --json" + options);
        awaitSuccess(taker);
        assertTaken(theirs, "taken");

        Path ours = file("ours.bin");
        Run seeder = shoal("seed " + ours + " --listen-addr " + listenAddress + options);
        String seconds = order(others, "take 3 " + directory.resolve("taken") + " " + bare(magnet(seeder)));
        assertTaken(ours, "taken");
        if (System.getProperty("shoal.megabytes") != null) {
            System.out.println("libtorrent to Shoal: " + taker.output() + "\nShoal to libtorrent: " + seconds
                    + " s\nlibtorrent to libtorrent: "
                    + order(others, "take 1 " + directory.resolve("rival") + " " + link) + " s");
        }
    }

    /** The one who stored is gone when the other asks, so only Shoal's node can have the answers. */
    @Test
    void libtorrentStoresItemsAtShoalsNode() throws Exception {
        magnet(shoal("seed " + file("model.bin") + " --public --torrent-port 6881 --listen-addr " + HERE
                + " --set torrent.dhtRouters="));
        Run others = libtorrent();
        order(others, "start 10.88.0.11 tcp " + HERE + ":6881");
        String target = order(others, "put 0 greetings");
        assertEquals("False", order(others, "stop 0"));
        order(others, "start 10.88.0.12 tcp " + HERE + ":6881");
        String items = order(others, "get 1 " + target);
        assertTrue(items.matches(".*greetings.*greetings.*"), items);
    }
}
