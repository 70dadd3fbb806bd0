package shoal.verticles.torrent;

import java.net.URI;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.spi.SharedFile;
import shoal.verticles.torrent.spi.Swarm;

/** A swarm under one of its hashes, for trackers and the DHT. */
record AnnouncedSwarm(TorrentSwarm swarm, Hash160 infoHash) implements Swarm {
    @Override
    public Hash160 peerId() {
        return swarm.network.peerId;
    }

    @Override
    public String name() {
        return swarm.link().label();
    }

    @Override
    public boolean isV2() {
        return !infoHash.equals(swarm.link().v1Hash());
    }

    @Override
    public List<URI> trackers() {
        return swarm.network.trackersFor(swarm.link());
    }

    @Override
    public boolean isPublic() {
        return swarm.isPublic();
    }

    @Override
    public int port() {
        return swarm.network.port();
    }

    @Override
    public Progress progress() {
        return swarm.progress();
    }

    @Override
    public int room() {
        return swarm.network.room();
    }

    @Override
    public void found(List<Endpoint> peers) {
        swarm.connections.found(peers, false);
    }

    @Override
    public void connected(ByteStream stream, boolean initiator) {
        swarm.connections.begin(stream, null, infoHash, initiator);
    }

    @Override
    public @Nullable SharedFile file() {
        return swarm.onlyFile();
    }
}
