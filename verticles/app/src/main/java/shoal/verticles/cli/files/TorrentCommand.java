package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.TorrentMetadataCache;
import tools.jackson.databind.json.JsonMapper;

/** Hashes a file and writes its .torrent. */
@Command(
        name = "torrent",
        description = "Write the .torrent of a file (a hybrid of v1 and v2), and print its hashes and magnet link.",
        mixinStandardHelpOptions = true)
public final class TorrentCommand implements Callable<Integer> {
    @Parameters(index = "0", paramLabel = "FILE", description = "The file to share.")
    @SuppressWarnings("NullAway.Init")
    private Path file;

    @Option(
            names = "--out",
            paramLabel = "FILE",
            description = "Where to write it, a file or a folder; else FILE.torrent.")
    private @Nullable Path out;

    @Mixin
    private VersionOptions version = new VersionOptions();

    @Option(
            names = "--tracker",
            paramLabel = "URL",
            description = "A tracker to name in it (http, https, udp, ws, wss); may be given several times.")
    private List<String> trackers = List.of();

    @Option(
            names = "--web-seed",
            paramLabel = "URL",
            description = "A web server that has the file; may be given several times.")
    private List<String> webSeeds = List.of();

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    TorrentCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        boolean isV2 = version.isV2();
        List<URI> announce = trackers.stream().map(TorrentLink::parseTracker).toList();
        List<URI> servers = webSeeds.stream().map(WebAddress::parse).toList();
        Metainfo metainfo = hash(environment, file);
        TorrentLink link = (isV2
                        ? TorrentLink.of(TorrentInfo.v2(metainfo), metainfo)
                        : version.of(
                                TorrentMetadataCache.Variants.of(metainfo, FileHasher.sha1s(file, metainfo.pieces()))))
                .with(announce, List.of(), servers);
        String name = file.getFileName() + ".torrent";
        Path target = out == null ? file.resolveSibling(name) : Files.isDirectory(out) ? out.resolve(name) : out;
        if (target.equals(out)) {
            AtomicFile.requireOtherThan(file, target);
            AtomicFile.write(target, ByteBuffer.wrap(link.toTorrent()));
        } else {
            TorrentOutput.write(target, link);
        }
        if (jsonOption.isJson()) {
            var line = new LinkedHashMap<String, Object>();
            line.put("name", metainfo.name());
            line.put("size", metainfo.length());
            line.put("info_hash", metainfo.infoHash().toHex());
            line.put("pieces_root", metainfo.piecesRoot().toHex());
            line.put("piece_length", metainfo.pieceLength());
            VersionOptions.describe(link, line);
            line.put("path", target.toString());
            environment.println(JsonMapper.shared().writeValueAsString(line));
            return CommandLine.ExitCode.OK;
        }
        environment.println("info-hash    " + metainfo.infoHash());
        environment.println("pieces root  " + metainfo.piecesRoot());
        environment.println("magnet       " + link.toMagnet());
        environment.println("written to   " + target);
        return CommandLine.ExitCode.OK;
    }

    /** One pass over a file. @throws IOException in one line if it is missing, no file, or empty */
    public static Metainfo hash(Environment environment, Path file) throws IOException {
        if (!Files.exists(file)) {
            throw new NoSuchFileException(file.toString());
        }
        if (!Files.isRegularFile(file)) {
            throw new IOException(file + " is no file. Name a single file; a directory is shared file by file.");
        }
        try (var display = new ProgressDisplay(environment)) {
            display.show("hashing " + file);
            return new FileHasher(BlockHashers.best()).hash(file);
        }
    }
}
