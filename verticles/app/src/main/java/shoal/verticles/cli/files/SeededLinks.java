package shoal.verticles.cli.files;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.store.StoredFile;

/** The magnet links that {@code shoal seed} prints, and the .torrent files that it writes. Blocking. */
final class SeededLinks {
    private final CommandPeer peer;
    private final VersionOptions version;
    private final @Nullable Path folder;
    private final List<Integer> ports = new ArrayList<>();

    /** @param folder for the .torrent files; null for none */
    SeededLinks(CommandPeer peer, VersionOptions version, @Nullable Path folder) {
        this.peer = peer;
        this.version = version;
        this.folder = folder;
        ports.add(peer.endpoint.bound().port());
    }

    /** Torrent clients are taken at this port. */
    void alsoAt(int port) {
        ports.add(port);
    }

    /** The file's torrent, without sources. */
    TorrentLink hash(StoredFile file) throws IOException {
        if (version.isV2() && !peer.profile.torrent().isPublic()) {
            return TorrentLink.of(TorrentInfo.v2(file.metainfo()), file.metainfo());
        }
        return version.of(peer.store.torrents().variants(file));
    }

    TorrentLink of(StoredFile file) throws IOException {
        String host = reachableHost(peer.endpoint.bound().host());
        TorrentLink link = hash(file)
                .with(
                        peer.profile.torrent().trackerAddresses(),
                        ports.stream().map(port -> new Endpoint(host, port)).toList(),
                        List.of());
        if (folder != null) {
            Files.createDirectories(folder);
            TorrentOutput.write(folder.resolve(file.metainfo().name() + ".torrent"), link);
        }
        return link;
    }

    /** A link cannot name all addresses, so it names the one in the local network. */
    private String reachableHost(String bound) throws IOException {
        return InetAddress.getByName(bound).isAnyLocalAddress()
                ? new OwnAddresses(new ProfileReader()
                                .option("--listen-addr", "quic.host", bound)
                                .read())
                        .local()
                : bound;
    }
}
