package shoal.verticles.cli.files;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.TypeConversionException;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Links;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ExternalModelScanner;
import shoal.verticles.hub.HubToken;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.StoredFile;
import shoal.verticles.torrent.TorrentVerticle;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;
import tools.jackson.databind.json.JsonMapper;

/** Gets one file from peers whose addresses are given. */
@Command(
        name = "fetch",
        description = "Fetch a file from peers, verify every piece, and resume an interrupted fetch.",
        mixinStandardHelpOptions = true)
public final class FetchCommand implements Callable<Integer> {
    private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost");
    /** This is the limit of torrent.webSeeds. */
    static final int MAX_WEB_SEEDS = 32;

    /** What says that the fetched bytes are right. */
    private enum Proof {
        TREE(", every piece verified"),
        SHA1(", every piece verified by SHA-1 alone"),
        NONE("");

        final String words;

        Proof(String words) {
            this.words = words;
        }
    }

    private static final int STALL_SECONDS = 120;
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    /** A peer that has not answered is reported only after this time. */
    static final long QUIET_MILLIS = 5_000;

    /** After a download, the command seeds for this fraction (1/N) of the time that the download took. */
    private static final int STAYS_ONE_IN = 10;

    private static final long MOST_STAYING_MILLIS = 10_000;
    private static final long UNNOTICED_MILLIS = 1_000;

    @Parameters(
            index = "0",
            paramLabel = "MAGNET|INFO_HASH|NAME|TORRENT|URL",
            description = "What to fetch: a magnet link, an info-hash or pieces root, a name that a peer lists, a"
                    + " .torrent file, or the http or https address of a file.")
    @SuppressWarnings("NullAway.Init")
    private String what;

    @Option(
            names = "--from",
            paramLabel = "HOST:PORT",
            description = "Whom to ask; may be given several times.",
            arity = "1..*",
            converter = PeerAddress.class)
    private List<Endpoint> from = List.of();

    @Option(
            names = "--peer",
            paramLabel = "HOST:PORT",
            converter = PeerAddress.class,
            description = "A torrent client to ask by TCP; may be given several times.")
    private List<Endpoint> clients = List.of();

    @Mixin
    private PublicOptions swarm = new PublicOptions();

    @Option(
            names = "--root",
            paramLabel = "HASH",
            description =
                    "The pieces root that the torrent's file must have. It confirms a v1 torrent, which has only SHA-1 hashes.")
    private @Nullable String root;

    @Option(names = "--out", paramLabel = "DIR", defaultValue = ".", description = "Where the file is to lie.")
    @SuppressWarnings("NullAway.Init")
    private Path out;

    @Option(
            names = "--layers",
            paramLabel = "A-B",
            description = "Only the pieces of a model that these layers need, into a sparse file.")
    private @Nullable String layers;

    @Option(
            names = "--look-in",
            paramLabel = "DIR",
            arity = "1..*",
            converter = Folder.class,
            description = "Directories whose GGUF files are used, under any name, before anything is fetched.")
    private List<Path> lookIn = List.of();

    @Option(
            names = "--web-seed",
            paramLabel = "URL",
            arity = "1..*",
            converter = WebServer.class,
            description = "Web servers that have the file, asked last; a URL that ends with a slash is a folder.")
    private List<URI> webSeeds = List.of();

    @Option(
            names = "--token-file",
            paramLabel = "FILE",
            description = "A bearer token for the server of the URL, or for those of --web-seed.")
    private @Nullable Path tokenFile;

    @Option(
            names = "--torrent",
            paramLabel = "FILE",
            description = "The file's .torrent, for when no peer can send its metadata.")
    private @Nullable Path torrent;

    @Option(
            names = "--stall-seconds",
            paramLabel = "N",
            description = "Fail when nothing has come for so long; default ${DEFAULT-VALUE}.")
    private int stallSeconds = STALL_SECONDS;

    @Option(names = "--rate", paramLabel = "BYTES", description = "Bytes a second to fetch at most; 0 for no limit.")
    private long rate;

    @Option(
            names = "--peer-rate",
            paramLabel = "BYTES",
            description = "Bytes a second to fetch from each source at most; 0 for no limit.")
    private long peerRate;

    @Option(names = "--json", description = "Print one JSON line a second, and a last one with where bytes came from.")
    private boolean json;

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    private final Environment environment;

    FetchCommand(Environment environment) {
        this.environment = environment;
    }

    record Target(Hash256 hash, @Nullable String name) {}

    /** An option consumes arguments only while they convert, so the name of the file may follow the addresses. */
    private static final class PeerAddress implements ITypeConverter<Endpoint> {
        @Override
        public Endpoint convert(String text) {
            try {
                return Endpoint.parse(text);
            } catch (MalformedException other) {
                throw new TypeConversionException(String.valueOf(other.getMessage()));
            }
        }
    }

    private static final class Folder implements ITypeConverter<Path> {
        private final Environment environment;

        Folder(Environment environment) {
            this.environment = environment;
        }

        @Override
        public Path convert(String text) {
            if (!Files.isDirectory(environment.path(text))) {
                throw new TypeConversionException("'" + text + "' is no directory");
            }
            return environment.path(text);
        }
    }

    private static final class WebServer implements ITypeConverter<URI> {
        @Override
        public URI convert(String text) {
            try {
                return WebAddress.parse(text);
            } catch (MalformedException other) {
                throw new TypeConversionException(String.valueOf(other.getMessage()));
            }
        }
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        var progress = new ProgressDisplay(environment, json);
        if (WebAddress.isMeant(what)) {
            return fetchAddress(WebAddress.parse(what), progress);
        }
        TransferMessage.Part part = layers == null
                ? new TransferMessage.Part.Whole()
                : new TransferMessage.Part.Layers(LayerRange.parse(layers));
        TorrentLink link = link();
        var origins = new LinkedHashSet<>(from);
        var servers = new LinkedHashSet<>(webSeeds);
        if (link != null) {
            origins.addAll(link.peers());
            link.webSeeds().stream()
                    .filter(_ -> servers.size() < TorrentLink.MAX_WEB_SEEDS)
                    .forEach(servers::add);
            link = link.with(List.of(), clients, webSeeds);
        }
        ProfileReader settings = settings(servers.stream().map(URI::toString).toList());
        if (origins.isEmpty()
                && servers.isEmpty()
                && lookIn.isEmpty()
                && (link == null || clients.isEmpty() && !swarm.isPublic())) {
            throw new MalformedException(nobodyNamed(link));
        }
        HttpDownloadClient web = httpDownloadClient(webSeeds);
        Files.createDirectories(out);
        try (CommandPeer peer = CommandPeer.open(
                environment, out.resolve(".shoal"), listenAt(origins), secretOption.file(), settings)) {
            Target target = link != null ? target(link) : target(peer, origins);
            // The file may be there already, and then no peer is asked.
            if (target != null && target.name != null && link != null) {
                peer.store.adoption().adoptIfSame(out.resolve(target.name), new InfoHash(target.hash));
            } else if (target != null && target.name != null) {
                peer.store.adoption().adoptIfThere(out.resolve(target.name), target.hash);
            }
            peer.bus.listen(
                    BusAddresses.FETCH_PROGRESS,
                    now -> progress.tell(
                            new Progress(ErrorLine.printable(now.name()), now.verifiedBytes(), now.size()),
                            TransferMessage.Source.named(now.bytesBySource())));
            ConsoleLog.onlyWarnings(
                    environment, PieceServerVerticle.class.getPackageName()); // Its list of files is not needed here.
            ConsoleLog.onlyWarnings(environment, TorrentVerticle.class.getPackageName());
            var server = new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile);
            var serving = new ArrayList<>(List.of(BlockingWait.await(
                    peer.deploy(server)))); // The pieces that have arrived are served to other downloaders.
            var others = ExternalModelScanner.allowedBy(environment, peer.profile);
            BlockingWait.await(peer.deploy(new PieceFetcherVerticle(
                    peer.endpoint, peer.store, peer.bus, peer.profile, List.copyOf(origins), web, others)));
            if (lookIn.isEmpty()) { // Otherwise the fetcher may be busy verifying local data.
                String idle = "No source has sent any data yet. Shoal tries for " + stallSeconds
                        + " s in all; Ctrl-C ends it.";
                peer.vertx.setTimer(QUIET_MILLIS, _ -> progress.tellIfIdle(idle));
            }
            var fetched = new ArrayList<Fetched>();
            try {
                if (link == null) {
                    fetched.add(fetch(peer, Objects.requireNonNull(target), part));
                } else {
                    if (swarm.isPublic()) {
                        progress.remark(Links.WHAT_OTHERS_SEE);
                    }
                    serving.addFirst(BlockingWait.await(
                            peer.deploy(TorrentVerticle.forLinks(environment, peer.store, peer.bus, peer.profile))));
                    for (Metainfo file : open(peer, link)) {
                        fetched.add(fetch(peer, file, part));
                    }
                }
            } finally {
                progress.endLine();
            }
            double seconds = progress.seconds();
            handOn(peer.vertx, server, seconds, progress);
            serving.forEach(id ->
                    BlockingWait.await(peer.undeploy(id))); // Peers would ask for pieces of a file that has moved.
            for (Fetched each : fetched) {
                StoredFile stored = peer.store.find(each.result.piecesRoot()).orElseThrow();
                Path path = stored.isWhole() ? place(peer, stored, each.name) : each.result.path();
                String note = !stored.isWhole() ? ", layers " + layers + " of the model, in a sparse file" : "";
                Proof proof = stored.isWhole() && each.bySha1 ? Proof.SHA1 : Proof.TREE;
                tellEnd(
                        TransferMessage.Source.named(each.result.bytesBySource()),
                        path,
                        each.result.size(),
                        seconds,
                        proof,
                        note);
            }
            return CommandLine.ExitCode.OK;
        }
    }

    /** @param bySha1 whether no v2 hash has confirmed it */
    private record Fetched(TransferMessage.FileFetched result, String name, boolean bySha1) {}

    private Fetched fetch(CommandPeer peer, Target target, TransferMessage.Part part) {
        TransferMessage.FetchFile wish = target.name == null
                ? TransferMessage.FetchFile.unnamed(target.hash, part, out)
                : new TransferMessage.FetchFile(target.hash, target.name, List.of(), part, 0, out);
        TransferMessage.FileFetched result = BlockingWait.await(peer.bus.ask(BusAddresses.FETCH, wish));
        String name = target.name != null
                ? target.name
                : peer.store
                        .find(new InfoHash(target.hash), wish.name())
                        .or(() -> peer.store.find(result.piecesRoot()))
                        .orElseThrow()
                        .metainfo()
                        .name();
        return new Fetched(result, name, false);
    }

    private Fetched fetch(CommandPeer peer, Metainfo file, TransferMessage.Part part) {
        Metainfo.Provisional provisional = file.provisional();
        Fetched fetched = fetch(peer, new Target(file.piecesRoot(), file.name()), part);
        return new Fetched(fetched.result, file.name(), provisional != null && provisional.expected() == null);
    }

    private List<Metainfo> open(CommandPeer peer, TorrentLink link) {
        List<Metainfo> files =
                BlockingWait.await(peer.bus.ask(BusAddresses.OPEN_TORRENT, new TransferMessage.OpenTorrent(link, out)));
        if (layers != null && (files.size() > 1 || files.getFirst().isProvisional())) {
            throw new MalformedException("--layers needs one file with a v2 tree, and " + link
                    + (files.size() > 1 ? " has " + files.size() + " files" : " has only SHA-1 hashes")
                    + ". Fetch all of it.");
        }
        return files;
    }

    private String nobodyNamed(@Nullable TorrentLink link) {
        String named = "no source is named. Pass --from HOST:PORT.";
        if (link == null) {
            return named;
        }
        boolean mayBeCut = link.info() == null && link.trackers().isEmpty();
        return named
                + (mayBeCut
                        ? " The link has no valid x.pe= or ws=; outside quotes a shell cuts it at the first &."
                        : "")
                + " " + Links.publicRemedy(link);
    }

    /** The torrent that the arguments name; null for a name or a hash that only Shoal's peers are asked for. */
    private @Nullable TorrentLink link() throws IOException {
        String hash = LinkText.clean(what).toLowerCase(Locale.ROOT);
        TorrentLink link = null;
        if (torrent != null) {
            link = withTorrent(Links.read(torrent), hash);
        } else if (MagnetLink.isMeant(what)
                || Links.isMeant(what) && (from.isEmpty() || Files.exists(environment.path(what)))) {
            link = Links.read(
                    what,
                    environment::path); // Peers may list a .torrent file too, which is meant if there is none here.
        } else if ((swarm.isPublic() || !clients.isEmpty()) && hash.matches("[0-9a-f]{40}|[0-9a-f]{64}")) {
            link = TorrentLink.parseMagnet("magnet:?xt=urn:" + (hash.length() == 40 ? "btih:" : "btmh:1220") + hash);
        }
        if (link == null && (root != null || !clients.isEmpty())) {
            throw new MalformedException(
                    (root != null ? "--root" : "--peer") + " goes with a magnet link or a .torrent file.");
        }
        return link == null || root == null ? link : link.withShoalHash(Hash256.parse(LinkText.clean(root)));
    }

    /** The torrent of --torrent, with the sources of a link that stands beside it. */
    private TorrentLink withTorrent(TorrentLink described, String hash) {
        TorrentLink magnet = MagnetLink.isMeant(what) ? TorrentLink.parseMagnet(what) : null;
        String asked = magnet != null ? magnet.hashText() : hash;
        TorrentInfo info = Objects.requireNonNull(described.info());
        boolean isSame = what.equals(info.name())
                || Stream.of(described.v1Hash(), described.v2Hash(), described.shoalHash())
                        .anyMatch(own -> String.valueOf(own).equals(asked))
                || info.files().stream()
                        .anyMatch(file -> what.equals(file.name())
                                || asked.matches("[0-9a-f]{64}") && file.isKnownAs(Hash256.parse(asked)));
        if (!isSame) {
            throw new MalformedException(
                    torrent + " is that of " + info + ", not of " + (magnet == null ? what : asked) + ".");
        }
        return magnet == null
                ? described
                : described
                        .with(magnet.trackers(), magnet.peers(), magnet.webSeeds())
                        .withChoice(magnet.choice());
    }

    /** @param typed the addresses that get the token; those inside a link or a torrent were not chosen by the user */
    private HttpDownloadClient httpDownloadClient(List<URI> typed) throws IOException {
        BearerTokens tokens = new HubToken(environment.variables());
        if (tokenFile != null) {
            if (typed.isEmpty()) {
                throw new MalformedException("--token-file has no server to go to. Name it with --web-seed.");
            }
            String token = BearerTokens.parse(TextFile.read(tokenFile), tokenFile.toString());
            if (token.isEmpty()) {
                throw new MalformedException(tokenFile + " is empty. Put the access token there.");
            }
            for (URI address : typed) {
                tokens = tokens.with(address, token);
            }
        }
        return new HttpDownloadClient(environment.variables(), tokens);
    }

    /** Builds the profile. Defaults are valid, so only the options that were given are checked. */
    private ProfileReader settings(List<String> servers) {
        var settings = environment.profileReader();
        if (stallSeconds != STALL_SECONDS) {
            settings.option("--stall-seconds", "torrent.stallSeconds", stallSeconds);
        }
        if (rate != 0) {
            settings.option("--rate", "download.bytesPerSecond", rate);
        }
        if (peerRate != 0) {
            settings.option("--peer-rate", "download.bytesPerSecondPerPeer", peerRate);
        }
        if (!lookIn.isEmpty()) {
            settings.option(
                    "--look-in",
                    "store.lookIn",
                    lookIn.stream().map(Path::toString).toList());
        }
        if (!servers.isEmpty()) {
            settings.option("--web-seed", "torrent.webSeeds", servers);
        }
        swarm.applyTo(settings);
        return settings;
    }

    /** The link's label is only a guess at the file's name, by which a copy on this machine can be found without a peer. */
    static Target target(MagnetLink link) {
        try {
            String guess = Metainfo.checkName(Objects.requireNonNullElse(link.name(), ""));
            return new Target(link.infoHash().hash(), Path.of(guess).toString());
        } catch (MalformedException | InvalidPathException noFileName) {
            return new Target(link.infoHash().hash(), null);
        }
    }

    /** The same for any link; null for one that Shoal's peers cannot know. */
    private static @Nullable Target target(TorrentLink link) {
        Hash256 hash = link.hashForShoal();
        return hash == null ? null : target(new MagnetLink(new InfoHash(hash), link.name(), List.of()));
    }

    private Integer fetchAddress(URI address, ProgressDisplay progress) throws IOException {
        if (layers != null) {
            throw new MalformedException("--layers needs a hash to check pieces by. Name the file by its info-hash, and"
                    + " give the address with --web-seed.");
        }
        Files.createDirectories(out);
        WebDownload.Done done;
        try {
            long limit = rate == 0 ? peerRate : peerRate == 0 ? rate : Math.min(rate, peerRate);
            done = new WebDownload(environment, address, out, out.resolve(".shoal"), limit, progress)
                    .run(httpDownloadClient(List.of(address)));
        } finally {
            progress.endLine();
        }
        var bytes = TransferMessage.Source.named(
                Map.of(TransferMessage.Source.HTTP, done.http(), TransferMessage.Source.LOCAL, done.local()));
        tellEnd(
                bytes,
                done.path(),
                done.metainfo().length(),
                progress.seconds(),
                Proof.NONE,
                ", info-hash " + done.metainfo().infoHash() + "; nothing but the server's word says what it is");
        return CommandLine.ExitCode.OK;
    }

    /**
     * Seeds for a short time after the download, or other downloaders would fetch this machine's pieces from the seeder
     * again.
     */
    private static void handOn(Vertx vertx, PieceServerVerticle server, double seconds, ProgressDisplay progress) {
        long mostMillis = Math.clamp((long) (seconds * 1000 / STAYS_ONE_IN), 1, MOST_STAYING_MILLIS);
        Future<?> alone = server.untilAlone(mostMillis);
        long telling = vertx.setTimer(
                UNNOTICED_MILLIS,
                _ -> progress.remark("All of it is here. Others still fetch from here; this ends in "
                        + mostMillis / 1000 + " s at the latest."));
        BlockingWait.await(alone);
        vertx.cancelTimer(telling);
    }

    private void tellEnd(Map<String, Long> bytes, Path path, long size, double seconds, Proof proof, String note) {
        if (json) {
            var done = new LinkedHashMap<String, Object>();
            done.put("bytes", bytes);
            done.put("seconds", Math.round(seconds * 1000) / 1000.0);
            done.put("path", path.toString());
            if (proof == Proof.SHA1) {
                done.put("verified_by", "sha1");
            }
            environment.println(JsonMapper.shared().writeValueAsString(done));
        } else {
            environment
                    .out()
                    .printf(Locale.ROOT, "%s: %,d bytes in %.1f s%s%s%n", path, size, seconds, proof.words, note);
        }
    }

    /** Returns any free port, so that other downloaders can ask for pieces. It is on loopback if all sources are. */
    private Endpoint listenAt(Set<Endpoint> origins) {
        boolean near = !swarm.isPublic() && origins.stream().allMatch(origin -> LOOPBACK.contains(origin.host()));
        return new Endpoint(near ? "127.0.0.1" : "0.0.0.0", 0);
    }

    /** Parses the target. A name is resolved by asking the peers. */
    private Target target(CommandPeer peer, Set<Endpoint> origins) {
        String hash = LinkText.clean(what).toLowerCase(Locale.ROOT);
        if (hash.matches("[0-9a-f]{64}")) {
            return new Target(Hash256.parse(hash), null);
        }
        Metainfo.checkName(what);
        if (origins.isEmpty()) {
            throw new MalformedException("only peers can be asked for a name. Pass --from HOST:PORT, or say what '"
                    + what + "' is by its magnet link, info-hash or --torrent.");
        }
        var found = new LinkedHashSet<Hash256>();
        var names = new LinkedHashSet<String>();
        var refusals = new ArrayList<String>();
        for (Endpoint origin : origins) {
            try {
                Frame answer = BlockingWait.await(peer.endpoint
                        .connect(origin)
                        .compose(connection -> connection.ask(StreamKind.PIECES, new PieceFrame.ListFiles(), TIMEOUT)));
                if (answer instanceof PieceFrame.FileList(List<FileEntry> files)) {
                    files.forEach(file -> names.add(file.name()));
                    files.stream().filter(file -> file.name().equals(what)).forEach(file -> found.add(file.infoHash()));
                }
            } catch (PeerRefusedException refused) {
                refusals.add(String.valueOf(refused.getMessage()));
            }
        }
        if (found.size() == 1) {
            return new Target(found.iterator().next(), what);
        }
        throw new MalformedException(
                found.isEmpty()
                        ? "none of the peers has a file named '" + what + "'. "
                                + (names.isEmpty() ? String.join(" ", refusals) : "There are " + names + ".")
                        : "'" + what + "' is the name of " + found.size() + " files; name one by its info-hash: "
                                + found);
    }

    /**
     * Moves the file from the store to its destination. It does not wait for the disk, and leaves no record of the file
     * in the store.
     */
    private Path place(CommandPeer peer, StoredFile file, String name) throws IOException {
        Path fetched = file.path();
        Path own = out.resolve(file.metainfo().name());
        if (Files.exists(own) && Files.isSameFile(own, fetched)) {
            return own; // The file existed already; a magnet link may have given it another name.
        }
        boolean ours = fetched.startsWith(peer.store.shardsDirectory());
        Path target = out.resolve(ours ? String.valueOf(fetched.getFileName()) : name);
        if (Files.exists(target)
                && Files.size(target) == file.metainfo().length()
                && peer.store.adoption().adopt(target).piecesRoot().equals(file.piecesRoot())) {
            if (ours) { // The file has appeared there meanwhile.
                Files.delete(fetched);
            }
            return target;
        }
        if (Files.exists(target)) {
            throw new IOException(target + " exists with other content, so the file stays at " + fetched
                    + ". Move it aside, or choose another --out.");
        }
        return ours ? Files.move(fetched, target, StandardCopyOption.ATOMIC_MOVE) : link(fetched, target);
    }

    /** A file that lies elsewhere on this machine appears under its name without a copy. */
    private static Path link(Path there, Path target) throws IOException {
        try {
            return Files.createLink(target, there);
        } catch (IOException | UnsupportedOperationException otherDisk) {
            return Files.createSymbolicLink(target, there);
        }
    }
}
