package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.config.Links;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.FileHasher;
import tools.jackson.databind.json.JsonMapper;

/** Compares a file with a .torrent. */
@Command(
        name = "verify-file",
        description = "Compare a file with a .torrent, piece by piece. Exit code 1 if a piece is wrong or missing.",
        mixinStandardHelpOptions = true)
public final class VerifyFileCommand implements Callable<Integer> {

    @Parameters(index = "0", paramLabel = "FILE", description = "The file.")
    @SuppressWarnings("NullAway.Init")
    private Path file;

    @Option(names = "--torrent", required = true, paramLabel = "FILE", description = "What it must be.")
    @SuppressWarnings("NullAway.Init")
    private Path torrent;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    VerifyFileCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Metainfo metainfo = readTorrent(torrent);
        if (!Files.isRegularFile(file)) {
            throw new IOException(file + (Files.exists(file) ? " is no file." : " does not exist."));
        }
        long size = Files.size(file);
        List<Integer> wrong = new FileHasher(BlockHashers.best()).wrongPieces(file, metainfo);
        int count = metainfo.pieces().count();
        boolean right = wrong.isEmpty() && size == metainfo.length();
        if (jsonOption.isJson()) {
            var line = new LinkedHashMap<String, Object>();
            line.put("ok", right);
            line.put(
                    "info_hash",
                    metainfo.isProvisional()
                            ? Links.read(torrent).hashText()
                            : metainfo.infoHash().toHex());
            line.put("size", size);
            line.put("expected_size", metainfo.length());
            line.put("pieces", count);
            line.put("wrong_pieces", wrong);
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else if (right) {
            environment.out().printf(Locale.ROOT, "%s: all %,d pieces are right%n", file, count);
        } else {
            String sizes = size == metainfo.length()
                    ? ""
                    : String.format(Locale.ROOT, " It has %,d bytes, expected %,d.", size, metainfo.length());
            environment
                    .err()
                    .printf(
                            Locale.ROOT,
                            "shoal: %s: %,d of %,d pieces are wrong%s.%s Fetch it into another folder with --look-in %s:"
                                    + " of a GGUF file only these will travel.%n",
                            file,
                            wrong.size(),
                            count,
                            wrong.isEmpty() ? "" : ", the first is piece " + wrong.getFirst(),
                            sizes,
                            file.toAbsolutePath().getParent());
        }
        return right ? CommandLine.ExitCode.OK : CommandLine.ExitCode.SOFTWARE;
    }

    /** @throws IOException if it can't be read @throws MalformedException if it is no torrent of one file */
    private static Metainfo readTorrent(Path torrent) throws IOException {
        byte[] bytes = Links.bytesOf(torrent);
        try {
            TorrentLink link = TorrentLink.parseTorrent(bytes);
            TorrentInfo info = Objects.requireNonNull(link.info());
            if (info.v2Hash() == null && !info.isFolder()) {
                return Metainfo.provisional(info, info.files().getFirst(), null);
            }
            Metainfo file = Metainfo.parse(bytes);
            return link.shoalHash() == null ? file : file.plain();
        } catch (MalformedException malformed) {
            throw new MalformedException(
                    torrent + ": this is no .torrent of one file: " + malformed.getMessage(), malformed);
        }
    }
}
