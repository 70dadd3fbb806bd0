package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.StateKind;
import shoal.engine.model.Stage;
import shoal.engine.prefix.DamagedPrefixException;
import shoal.engine.prefix.PrefixFile;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.PrefixView;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.LinkOptions;
import shoal.verticles.cli.files.Models;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Links;
import shoal.verticles.environment.Environment;
import shoal.verticles.prefix.PrefixStore;
import shoal.verticles.store.StoreFileMover;

/** Imports a prefix file from another machine, after checking it against the model. */
@Command(name = "add", description = "Check a published prefix, and keep it.", mixinStandardHelpOptions = true)
final class PrefixAddCommand implements Callable<Integer> {
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    @Parameters(index = "0", paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String model;

    @Parameters(
            index = "1",
            paramLabel = "PREFIX",
            description = "A file, a magnet link, a .torrent file, or with --from a name.")
    @SuppressWarnings("NullAway.Init")
    private String prefix;

    @Option(names = "--from", paramLabel = "HOST:PORT", description = "A peer that seeds the prefix of that name.")
    private @Nullable String from;

    @Option(
            names = "--check-pages",
            defaultValue = "8",
            paramLabel = "N",
            description = "How many of its pages of 16 tokens are computed again (default: ${DEFAULT-VALUE}).")
    private int checkPages;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ComputeOptions computeOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private LinkOptions linkOptions;

    private final Environment environment;

    PrefixAddCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Bounds.requireRange("--check-pages", checkPages, 1, PageHashes.MAX_PAGES);
        var found = new FoundModel(Models.resolve(model, environment));
        var made = new MadePrefixes(environment);
        Path passing = CommandPeer.passingDirectory(Files.createDirectories(made.directory()), ".add");
        try {
            Path file = bring(from == null ? prefix.strip() : linkAt(Endpoint.parse(from.strip())), passing);
            PrefixHeader header = header(file);
            try (LocalModel local = computeOptions.open(
                    found, _ -> header.kind().cache().equals(CacheType.INT8.label()), (_, _) -> header.positions())) {
                Stage stage = local.generator().onlyStage();
                StateKind own = made.kind(local, found.path()).get();
                requireFits(header, own, stage);
                int checked = check(file, header, own, stage);
                String name = keep(file, header, own, made.shelf());
                environment
                        .out()
                        .printf(
                                Locale.ROOT,
                                "%s: %,d tokens; %,d of %,d pages were computed again and agree%n",
                                name,
                                header.positions(),
                                checked,
                                header.pages().hashes().size());
            }
        } catch (DamagedPrefixException damaged) {
            throw new IOException(
                    prefix + " is not added: " + damaged.reason() + ". Get it again, or make it here.", damaged);
        } finally {
            CommandPeer.delete(passing);
        }
        return CommandLine.ExitCode.OK;
    }

    private int check(Path file, PrefixHeader header, StateKind own, Stage stage) throws IOException {
        try {
            return PrefixStates.check(file, header, stage, checkPages, new SecureRandom());
        } catch (DamagedPrefixException differs) {
            if (header.kind().equals(own)) {
                throw differs;
            }
            throw new IOException(
                    prefix + " is not added: " + differs.reason() + ". Shoal 0.6 or older may have made it with"
                            + " another --context or --device. Pass those, or make it here.",
                    differs);
        }
    }

    /** A file of Shoal 0.6 may not name all of its arithmetic. Its pages have proved to be this stage's, so it gets that name. */
    private static String keep(Path file, PrefixHeader header, StateKind own, PrefixStore shelf) throws IOException {
        if (header.kind().equals(own)) {
            Files.move(
                    file,
                    shelf.placeOfMade(header),
                    StandardCopyOption.ATOMIC_MOVE,
                    StandardCopyOption.REPLACE_EXISTING);
            return header.name();
        }
        var named = new PrefixHeader(
                own,
                header.layers(),
                header.pages(),
                header.snapshots(),
                header.parts(),
                header.tokens(),
                header.salt());
        try (var view = new PrefixView(List.of(new PrefixChoice.Share<>(file, header.layers())), header.positions())) {
            shelf.make(named, view::copyTo);
        }
        Files.deleteIfExists(shelf.placeOfMade(header));
        return named.name();
    }

    /** The hexadecimal digits of a name as it was typed. */
    static String digits(String name) {
        return name.strip().toLowerCase(Locale.ROOT).replaceFirst("\\" + PrefixStore.MADE + "$", "");
    }

    private String linkAt(Endpoint peer) throws IOException {
        try (var asker = new PeerAsker(environment, null)) {
            Frame answer = BlockingWait.await(asker.connect(peer)
                    .compose(seeder -> seeder.ask(StreamKind.PIECES, new PieceFrame.ListFiles(), TIMEOUT)));
            return (answer instanceof PieceFrame.FileList list ? list.files() : List.<FileEntry>of())
                    .stream()
                            .filter(file -> file.name().equals(digits(prefix) + PrefixStore.MADE))
                            .map(file -> new MagnetLink(new InfoHash(file.infoHash()), file.name(), List.of(peer))
                                    .toString())
                            .findFirst()
                            .orElseThrow(() -> new IOException(
                                    peer + " seeds no prefix " + prefix + ". Its author runs: shoal seed FILE"));
        }
    }

    /** Checks a private copy of the file, which no other process can change. */
    private Path bring(String source, Path passing) throws IOException {
        Path file = Links.isMeant(source)
                ? Models.fetchFile(environment, source, linkOptions, passing)
                : environment.path(source);
        if (!Files.isRegularFile(file)) {
            throw new IOException(
                    source + " is no file. Name a prefix file or its link, or give a name with --from HOST:PORT.");
        }
        if (file.toRealPath().startsWith(passing.toRealPath())) {
            return file;
        }
        StoreFileMover.requireSpace(passing, Files.size(file), source);
        return Files.copy(file, passing.resolve("copy"));
    }

    private PrefixHeader header(Path file) throws IOException {
        try (PrefixFile open = PrefixFile.open(file)) {
            PrefixHeader header = open.header();
            if (header.tokens().isEmpty()) {
                throw new IOException(prefix
                        + " was kept by a node and has no tokens to check it by. Write one with shoal prefix make.");
            }
            if (from != null && !header.name().equals(digits(prefix))) {
                throw new IOException(from + " sent the prefix " + header.name() + " under the name " + prefix
                        + ". Ask another peer.");
            }
            return header;
        }
    }

    private void requireFits(PrefixHeader header, StateKind own, Stage stage) throws IOException {
        StateKind its = header.kind();
        if (!its.model().equals(own.model()) || !header.layers().equals(stage.range())) {
            throw new IOException(
                    prefix + " is of the model file " + its.model().toShortHex() + ", and " + model + " is "
                            + own.model().toShortHex() + ". Use the same file, or make the prefix here.");
        }
        if (its.arithmetic().corrected() != own.arithmetic().corrected()) {
            throw new IOException(
                    prefix + " was computed by Shoal 0.5 or older, which computes this model otherwise than"
                            + " its publisher. Make the prefix again.");
        }
        if (!its.equals(own) && !its.arithmetic().equals(own.arithmetic().inOlderFiles())) {
            throw new IOException(prefix + " was computed with a cache of " + its.cache() + " in the order '"
                    + its.order() + "', and here it is " + own.cache() + " and '" + own.order()
                    + "'. Pass --cache-type, --context or --device, or make the prefix here.");
        }
    }
}
