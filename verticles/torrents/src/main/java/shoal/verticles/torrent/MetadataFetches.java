package shoal.verticles.torrent;

import io.vertx.core.Future;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash160;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.InfoHash;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Pieces;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.core.bittorrent.ExtensionHandshake;
import shoal.core.bittorrent.HashLayers;
import shoal.core.bittorrent.MetadataMessage;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.HashRange;

/** What a swarm asks its peers for before any piece: the info dictionary (BEP 9), and the piece layers of files (BEP 52). */
final class MetadataFetches {
    private final TorrentSwarm swarm;
    private final Map<Hash256, Layer> layers = new HashMap<>();
    private @Nullable OnePeerFetch info;

    private record Layer(OnePeerFetch fetch, List<HashRange> requests) {}

    MetadataFetches(TorrentSwarm swarm) {
        this.swarm = swarm;
    }

    /** Completes with bytes that have the link's hash. */
    Future<byte[]> info() {
        if (info != null) {
            return info.result();
        }
        TorrentLink link = swarm.link();
        var fetch = new OnePeerFetch(swarm, new OnePeerFetch.Subject() {
            @Override
            public String name() {
                return "metadata";
            }

            @Override
            public int chunkCount(PeerSession peer) {
                ExtensionHandshake said = peer.extensions();
                return said.metadataId() == 0 || said.metadataSize() > TorrentInfo.MAX_BYTES
                        ? 0
                        : Math.ceilDiv(said.metadataSize(), MetadataMessage.PIECE_BYTES);
            }

            @Override
            public PeerMessage request(PeerSession peer, int chunk) {
                return MetadataMessage.request(chunk)
                        .toMessage(peer.extensions().metadataId());
            }

            @Override
            public boolean isRight(byte[] whole) {
                InfoHash v2Hash = link.v2Hash();
                return v2Hash != null
                        ? InfoHash.ofInfo(whole).equals(v2Hash)
                        : Hash160.sha1(whole).equals(link.v1Hash());
            }
        });
        info = fetch;
        return fetch.result();
    }

    /** Stops asking for the dictionary, which is known from another source. */
    void stopInfo() {
        info = null;
    }

    /** Completes with a layer that hashes to the root. @param pieces more than one */
    Future<byte[]> layer(Hash256 root, Pieces pieces) {
        List<HashRange> requests = HashLayers.requestsFor(root, pieces);
        var fetch = new OnePeerFetch(swarm, new OnePeerFetch.Subject() {
            @Override
            public String name() {
                return "piece layer";
            }

            @Override
            public int chunkCount(PeerSession peer) {
                return peer.speaksV2 ? requests.size() : 0;
            }

            @Override
            public PeerMessage request(PeerSession peer, int chunk) {
                return new PeerMessage.HashRequest(requests.get(chunk));
            }

            @Override
            public boolean isRight(byte[] whole) {
                return MerkleTree.rootOfLayer(pieces, Arrays.copyOf(whole, pieces.layerSize()))
                        .equals(root);
            }
        });
        Layer layer = layers.computeIfAbsent(root, _ -> new Layer(fetch, requests));
        layer.fetch.askOn();
        return layer.fetch.result().map(whole -> Arrays.copyOf(whole, pieces.layerSize()));
    }

    boolean isFetchingLayer(@Nullable Hash256 root) {
        Layer layer = layers.get(root);
        return layer != null && layer.fetch.isBusy();
    }

    void stopLayer(@Nullable Hash256 root) {
        layers.remove(root);
    }

    void tick(long nowNanos) {
        all().forEach(fetch -> fetch.tick(nowNanos));
    }

    void askOn() {
        all().forEach(OnePeerFetch::askOn);
    }

    void answered(PeerSession from, MetadataMessage message) {
        if (message.data().length > MetadataMessage.PIECE_BYTES) {
            throw new MalformedException("a piece of its metadata has " + message.data().length + " bytes, allowed 1.."
                    + MetadataMessage.PIECE_BYTES);
        }
        if (info != null && message.kind() == MetadataMessage.Kind.DATA) {
            info.arrived(from, message.piece(), message.data());
        } else if (info != null && message.kind() == MetadataMessage.Kind.REJECT) {
            info.rejected(from);
        }
    }

    void hashesArrived(PeerSession from, HashRange range, byte[] hashes) {
        Layer layer = layers.get(range.root());
        int chunk = layer == null ? -1 : layer.requests.indexOf(range);
        if (layer != null && chunk >= 0) {
            layer.fetch.arrived(from, chunk, Arrays.copyOf(hashes, range.count() * Hash256.SIZE_BYTES));
        }
    }

    void hashesRejected(PeerSession from, HashRange range) {
        Layer layer = layers.get(range.root());
        if (layer != null) {
            layer.fetch.rejected(from);
        }
    }

    void left(PeerSession from) {
        all().forEach(fetch -> fetch.left(from));
    }

    private List<OnePeerFetch> all() {
        return Stream.concat(Stream.ofNullable(info), layers.values().stream().map(Layer::fetch))
                .toList();
    }
}
