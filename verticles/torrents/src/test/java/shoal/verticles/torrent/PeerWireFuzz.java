package shoal.verticles.torrent;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentFileFuzz;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Frame;
import shoal.core.bittorrent.ExtensionHandshake;
import shoal.core.bittorrent.HashLayers;
import shoal.core.bittorrent.MetadataMessage;
import shoal.core.bittorrent.PeerDecoder;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PexMessage;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.fuzz.Fuzzed;
import shoal.verticles.fuzz.Loop;
import shoal.verticles.store.ModelFileStore;

/** The peer wire and its extensions, into a swarm that knows its metadata and one that asks for it. Neither is public, so none dials. */
public final class PeerWireFuzz implements Fuzzed {
    private final Metainfo file = TorrentFileFuzz.file();
    private final TorrentLink link = TorrentFileFuzz.hybrid();
    private final TorrentLink bare = TorrentLink.parseMagnet(link.toMagnet());
    private final HashLayers layers = new HashLayers(file.pieces(), file.pieceLayer());
    private TorrentNetwork network;
    private HeldFiles files;

    public PeerWireFuzz() throws IOException {
        Profile profile = new ProfileReader().set("torrent.utp=false").read();
        ModelFileStore store =
                ModelFileStore.open(Files.createTempDirectory(Path.of("."), "store"), BlockHasher.plain());
        Loop.run(() -> {
            network = new TorrentNetwork(Environment.ofProcess(), Loop.VERTX, profile, List.of(), null);
            files = new HeldFiles(Loop.VERTX, store, CommandBus.install(Loop.VERTX), profile.upload());
        });
    }

    @Override
    public List<byte[]> seeds() {
        var hello = PeerMessage.Handshake.of(true, link.wireHashes().getLast(), Hash160.sha1(new byte[0]));
        var block = new PeerMessage.Block(1, 0, 16);
        var range = HashLayers.requestsFor(file.piecesRoot(), file.pieces()).getFirst();
        var peers = List.of(PeerAddress.of(new byte[] {(byte) 192, 0, 2, 1}, 6881), PeerAddress.of(new byte[16], 6881));
        PeerMessage extensions =
                new ExtensionHandshake(1, 2, link.info().bytes().remaining(), 6881, 250, "seed").toMessage();
        return Stream.<List<PeerMessage>>of(
                        List.of(
                                hello,
                                PeerMessage.Signal.HAVE_ALL,
                                PeerMessage.Signal.UNCHOKE,
                                new PeerMessage.Piece(block, ByteBuffer.allocate(16))),
                        List.of(
                                hello,
                                new PeerMessage.Holds(BitSet.valueOf(new long[] {5}), 3),
                                new PeerMessage.Have(1),
                                new PeerMessage.Reject(block)),
                        List.of(
                                hello,
                                PeerMessage.Signal.INTERESTED,
                                new PeerMessage.Request(block),
                                new PeerMessage.Cancel(block)),
                        List.of(
                                hello,
                                extensions,
                                MetadataMessage.request(0).toMessage(1),
                                MetadataMessage.answer(0, link.info()).toMessage(1)),
                        List.of(hello, extensions, new PexMessage(peers, peers).toMessage(2)),
                        List.of(
                                hello,
                                new PeerMessage.HashRequest(range),
                                layers.answer(range),
                                new PeerMessage.HashReject(range)))
                .map(messages -> Frame.copy(PeerEncoder.encode(messages)))
                .toList();
    }

    @Override
    public void read(byte[] input) {
        List<byte[]> reads = Fuzzed.split(input);
        var decoder = new PeerDecoder();
        Fuzzed.mayRefuse(() -> reads.forEach(read -> decoder.feed(ByteBuffer.wrap(read), this::asPublicSeeder)));
        var swarm = new TorrentSwarm(input.length % 2 == 0 ? link : bare, network, files, Map.of());
        Loop.run(() -> {
            var stream = new MemoryStream(null);
            if (swarm.link().info() == null) {
                swarm.metadata.info();
            } else {
                swarm.metadata.layer(file.piecesRoot(), file.pieces());
            }
            swarm.connections.begin(stream, null, link.v1Hash(), false);
            reads.forEach(read -> stream.receive(ByteBuffer.wrap(read)));
            swarm.merge(link);
            swarm.tick(0);
            swarm.describe();
            stream.close("left");
        });
    }

    /** What these swarms pass over. */
    private void asPublicSeeder(PeerMessage message) {
        if (message instanceof PeerMessage.HashRequest(PeerMessage.HashRange range)) {
            layers.answer(range);
        } else if (message instanceof PeerMessage.Extended(int id, byte[] payload) && id == 2) {
            PexMessage.parse(payload).added().forEach(PeerAddress::toEndpoint);
        }
    }
}
