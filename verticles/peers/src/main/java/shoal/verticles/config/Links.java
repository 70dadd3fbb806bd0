package shoal.verticles.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.codec.metainfo.MagnetLink;
import shoal.codec.metainfo.Torrent;
import shoal.codec.metainfo.TorrentLink;

/** Reads a command's argument as a magnet link or a .torrent file, and holds the words on what {@code --public} shows to others. */
public final class Links {
    public static final String WHAT_OTHERS_SEE =
            "Trackers, the DHT and every peer see this machine's address and which file it has or wants.";

    /** As with a folder, a type or a path may follow a colon. */
    private static final Pattern TORRENT = Pattern.compile("(?is)(.+?\\.torrent)(?::(.+))?");

    private Links() {}

    /** Whether the text is meant as a magnet link or a .torrent file on this machine, be it valid or not. */
    public static boolean isMeant(String text) {
        return MagnetLink.isMeant(text)
                || !WebAddress.isMeant(text) && TORRENT.matcher(text).matches();
    }

    /** @throws IOException if a file cannot be read @throws MalformedException if it is no link or torrent */
    public static TorrentLink read(String text, Function<String, Path> paths) throws IOException {
        if (MagnetLink.isMeant(text)) {
            return TorrentLink.parseMagnet(text);
        }
        Matcher named = TORRENT.matcher(text);
        return named.matches() && named.group(2) != null
                ? read(paths.apply(named.group(1))).withChoice(named.group(2))
                : read(paths.apply(text));
    }

    public static TorrentLink read(Path torrent) throws IOException {
        byte[] bytes = bytesOf(torrent);
        try {
            return TorrentLink.parseTorrent(bytes);
        } catch (MalformedException malformed) {
            boolean isPage =
                    new String(bytes, 0, Math.min(bytes.length, 64), StandardCharsets.UTF_8).matches("(?s)\\W*<.*");
            throw new MalformedException(
                    torrent + ": this is no .torrent: "
                            + (isPage
                                    ? "it is a web page. Save the file behind its download link."
                                    : malformed.getMessage()),
                    malformed);
        }
    }

    public static byte[] bytesOf(Path torrent) throws IOException {
        if (!Files.isRegularFile(torrent)) {
            throw new IOException(torrent + (Files.exists(torrent) ? " is no file." : " does not exist."));
        }
        if (Files.size(torrent) > Torrent.MAX_BYTES) {
            throw new MalformedException(
                    torrent + " has " + Files.size(torrent) + " bytes; a .torrent has at most " + Torrent.MAX_BYTES);
        }
        return Files.readAllBytes(torrent);
    }

    /** Whether its peers can be found only by trackers or the DHT. */
    public static boolean needsPublic(TorrentLink link) {
        return link.peers().isEmpty() && link.webSeeds().isEmpty();
    }

    /** The remedy for a link that {@link #needsPublic}. */
    public static String publicRemedy(TorrentLink link) {
        return "Pass --public to look for peers "
                + (link.trackers().isEmpty() ? "in the Mainline DHT" : "at its trackers and in the DHT") + ". "
                + WHAT_OTHERS_SEE;
    }
}
