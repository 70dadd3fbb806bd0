package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.fileserver.FileServerVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.store.StoredFile;
import shoal.verticles.torrent.TorrentVerticle;
import tools.jackson.databind.json.JsonMapper;

/** Seeds files in place until it is stopped. */
@Command(
        name = "seed",
        description = "Seed files to any peer that asks, until this is stopped.",
        mixinStandardHelpOptions = true)
public final class SeedCommand implements Callable<Integer> {
    @Parameters(arity = "1..*", paramLabel = "FILES", description = "Files to hand out, unchanged and where they lie.")
    @SuppressWarnings("NullAway.Init")
    private List<Path> files;

    @Option(names = "--port", paramLabel = "N", description = "UDP port; 0, the default, for any free one.")
    private int port;

    @Option(
            names = "--listen-addr",
            paramLabel = "ADDRESS",
            description = "Address to listen on, 0.0.0.0 for all; default 127.0.0.1, or all with --public.")
    private @Nullable String listenAddress;

    @Mixin
    private PublicOptions swarm = new PublicOptions();

    @Mixin
    private VersionOptions version = new VersionOptions();

    @Option(names = "--out", paramLabel = "DIR", description = "Write each file's .torrent into this folder.")
    private @Nullable Path out;

    @Option(
            names = "--http-port",
            paramLabel = "N",
            description = "TCP port to serve the files on by HTTP too, 0 for any free one.")
    private @Nullable Integer httpPort;

    @Option(names = "--rate", paramLabel = "BYTES", description = "Bytes a second to send at most; 0 for no limit.")
    private long rate;

    @Option(
            names = "--peer-rate",
            paramLabel = "BYTES",
            description = "Bytes a second to send to each peer at most; 0 for no limit.")
    private long peerRate;

    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "Where to remember hashes; else each start hashes anew.")
    private @Nullable Path directory;

    @Option(
            names = "--json",
            description =
                    "Print a JSON line: the port, and each file's name, info-hash and size; then one a second with the"
                            + " bytes sent so far, as long as there are more.")
    private boolean json;

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    private final Environment environment;

    SeedCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        files = readable(environment, files);
        Path store = directory == null ? CommandPeer.passingDirectory(environment, "shoal-seed-") : directory;
        String host = listenAddress != null ? listenAddress : swarm.isPublic() ? "0.0.0.0" : "127.0.0.1";
        var bind = new Endpoint(host, port);
        var settings = environment.profileReader();
        if (rate != 0) {
            settings.option("--rate", "upload.bytesPerSecond", rate);
        }
        if (peerRate != 0) {
            settings.option("--peer-rate", "upload.bytesPerSecondPerPeer", peerRate);
        }
        swarm.applyTo(settings);
        version.isV2();
        CommandPeer peer = CommandPeer.open(environment, store, bind, secretOption.file(), settings);
        environment.lifetime().atExit("goodbye", () -> BlockingWait.await(peer.endpoint.close()));
        List<StoredFile> seeded = adopt(environment, peer, files);
        ConsoleLog.onlyWarnings(
                environment, PieceServerVerticle.class.getPackageName()); // This command prints their events itself.
        ConsoleLog.onlyWarnings(environment, FileServerVerticle.class.getPackageName());
        var server = new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, files);
        BlockingWait.await(peer.deploy(server));
        TorrentVerticle torrents = peer.profile.torrent().isPublic()
                ? new TorrentVerticle(environment, peer.store, peer.bus, peer.profile, List.of())
                : null;
        var links = new SeededLinks(peer, version, out);
        for (StoredFile file : seeded) {
            links.hash(file); // The verticle finds the hashes ready, and does not read the file once more.
        }
        if (torrents != null) {
            String deployed = BlockingWait.await(peer.deploy(torrents));
            // It sends the trackers its stopped event.
            environment.lifetime().atExit("trackers", () -> BlockingWait.await(peer.undeploy(deployed)));
            for (StoredFile file : seeded) {
                BlockingWait.await(peer.bus.ask(
                        BusAddresses.LINK_OF, file.metainfo().infoHash().hash()));
            }
            links.alsoAt(torrents.port());
        }
        Endpoint bound = peer.endpoint.bound();
        Integer web = null;
        if (httpPort != null) {
            var webServer = new FileServerVerticle(peer.store, peer.bus, peer.profile.upload(), host, httpPort);
            BlockingWait.await(peer.vertx.deployVerticle(webServer));
            web = webServer.port();
        }
        if (json) {
            environment.println(JsonMapper.shared().writeValueAsString(described(bound, web, torrents, seeded, links)));
        } else {
            environment.println("listening on " + bound);
            if (web != null) {
                environment.println("and on http://" + host + ":" + web + "/files/");
            }
            if (torrents != null) {
                environment.println("and for torrent clients on " + new Endpoint(host, torrents.port()));
            }
            for (StoredFile file : seeded) {
                environment.println(
                        file.metainfo().name() + "  " + links.of(file).toMagnet());
            }
        }
        environment.out().flush();
        tellChanges(peer, links);
        if (json) {
            var uploads =
                    new Uploaded(environment, () -> server.sentBytes() + (torrents == null ? 0 : torrents.sentBytes()));
            peer.vertx.setPeriodic(1_000, _ -> uploads.tell());
            environment.lifetime().atExit("last count", uploads::tell);
        }
        new CountDownLatch(1).await(); // A signal ends the wait.
        return CommandLine.ExitCode.OK;
    }

    /** The files that the arguments stand for. @throws IOException for one that cannot be read */
    static List<Path> readable(Environment environment, List<Path> named) throws IOException, InterruptedException {
        List<Path> files = Models.files(environment, named);
        for (Path file : files) {
            if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
                throw new IOException(
                        file + (Files.exists(file) ? " is no file that can be read." : " does not exist."));
            }
        }
        return files;
    }

    /** Hashes the files, and makes them the only ones of the store. */
    static List<StoredFile> adopt(Environment environment, CommandPeer peer, List<Path> files) throws IOException {
        var seeded = new ArrayList<StoredFile>();
        for (Path file : files) {
            try (var display = new ProgressDisplay(environment)) {
                display.show("hashing " + file);
                seeded.add(peer.store.adoption().adopt(file));
            }
        }
        peer.store.keepOnly(seeded); // The store may remember files of earlier runs, which must not be seeded.
        return seeded;
    }

    /** One line of JSON a second, as long as there is news. */
    private static final class Uploaded {
        private final LongSupplier sentBytes;
        private long told;

        private final Environment environment;

        Uploaded(Environment environment, LongSupplier sentBytes) {
            this.environment = environment;
            this.sentBytes = sentBytes;
        }

        synchronized void tell() {
            long now = sentBytes.getAsLong();
            if (now != told) {
                told = now;
                environment.println(JsonMapper.shared().writeValueAsString(Map.of("uploaded", now)));
            }
        }
    }

    /** Prints a line when a file changes and is seeded under its new hash, or is deleted. */
    private void tellChanges(CommandPeer peer, SeededLinks links) {
        peer.bus.listen(BusAddresses.FILE_SEEDED, file -> {
            if (json) {
                tellChange(environment, "seeding", file);
            }
            peer.vertx
                    .executeBlocking(() -> links.of(
                            peer.store.find(new InfoHash(file.infoHash())).orElseThrow()))
                    .onSuccess(link -> {
                        if (!json) {
                            environment.println(file.name() + "  " + link.toMagnet());
                        }
                    });
        });
        peer.bus.listen(BusAddresses.FILE_GONE, file -> {
            if (json) {
                tellChange(environment, "gone", file);
            } else {
                environment.println(file.name() + "  is changed or gone: not handed out as it was");
            }
        });
    }

    private static void tellChange(Environment environment, String what, TransferMessage.FileStored file) {
        environment.println(JsonMapper.shared()
                .writeValueAsString(Map.of(what, described(file.name(), new InfoHash(file.infoHash()), file.size()))));
    }

    private static Map<String, Object> described(String name, InfoHash infoHash, long size) {
        var entry = new LinkedHashMap<String, Object>();
        entry.put("name", name);
        entry.put("info_hash", infoHash.toHex());
        entry.put("size", size);
        return entry;
    }

    private static Map<String, Object> described(
            Endpoint bound,
            @Nullable Integer web,
            @Nullable TorrentVerticle torrents,
            List<StoredFile> seeded,
            SeededLinks links)
            throws IOException {
        var described = new LinkedHashMap<String, Object>();
        described.put("port", bound.port());
        if (web != null) {
            described.put("http_port", web);
        }
        if (torrents != null) {
            described.put("torrent_port", torrents.port());
        }
        var entries = new ArrayList<Map<String, Object>>();
        for (StoredFile file : seeded) {
            entries.add(described(
                    file.metainfo().name(),
                    file.metainfo().infoHash(),
                    file.metainfo().length()));
            TorrentLink link = links.of(file);
            if (torrents != null) { // Without --public the line keeps exactly the shape that scripts know.
                VersionOptions.describe(link, entries.getLast());
            }
        }
        described.put("files", entries);
        return described;
    }
}
