package shoal.verticles.torrent;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.WritableByteChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash160;
import shoal.codec.metainfo.TorrentInfo;
import shoal.core.bittorrent.ExtensionHandshake;
import shoal.core.bittorrent.MetadataMessage;
import shoal.core.bittorrent.PeerDecoder;
import shoal.core.bittorrent.PeerEncoder;
import shoal.core.bittorrent.PeerMessage;
import shoal.core.bittorrent.PeerMessage.Block;
import shoal.core.bittorrent.PeerMessage.Signal;

/** A v1 seeder on blocking sockets, which misbehaves as a test tells it to. */
final class ScriptedClient implements AutoCloseable {
    /** Bytes of pieces that it was asked for. */
    final AtomicLong askedBytes = new AtomicLong();

    /** Turns each honest message into what is sent; null ends the connection. */
    volatile Function<PeerMessage, List<PeerMessage>> script = List::of;

    private final TorrentInfo info;
    private final byte[] content;
    private final ServerSocket server = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();

    /** @param content the torrent's whole space of pieces */
    ScriptedClient(TorrentInfo info, byte[] content) throws IOException {
        this.info = info;
        this.content = content;
        Thread.ofVirtual().start(() -> {
            try {
                while (true) {
                    Socket socket = server.accept();
                    sockets.add(socket);
                    Thread.ofVirtual().start(() -> serve(socket));
                }
            } catch (IOException closed) {
                // The test is over.
            }
        });
    }

    Endpoint address() {
        return new Endpoint("127.0.0.1", server.getLocalPort());
    }

    private void serve(Socket socket) {
        try (socket) {
            converse(socket, List.of(), message -> {
                var sent = new ArrayList<PeerMessage>();
                for (PeerMessage honest : answer(message)) {
                    List<PeerMessage> scripted = script.apply(honest);
                    if (scripted == null) {
                        return null;
                    }
                    sent.addAll(scripted);
                }
                return sent;
            });
        } catch (IOException left) {
            // Shoal has closed the connection.
        }
    }

    /** Sends the first messages, then answers each that comes, until the answer is null or the peer closes. */
    static void converse(Socket socket, List<PeerMessage> first, Function<PeerMessage, List<PeerMessage>> answers)
            throws IOException {
        WritableByteChannel out = Channels.newChannel(socket.getOutputStream());
        out.write(PeerEncoder.encode(first));
        var decoder = new PeerDecoder();
        var buffer = new byte[65_536];
        for (int size = socket.getInputStream().read(buffer);
                size > 0;
                size = socket.getInputStream().read(buffer)) {
            var replies = new ArrayList<List<PeerMessage>>();
            decoder.feed(ByteBuffer.wrap(buffer, 0, size), message -> replies.add(answers.apply(message)));
            for (List<PeerMessage> reply : replies) {
                if (reply == null) {
                    return;
                }
                out.write(PeerEncoder.encode(reply));
            }
        }
    }

    private List<PeerMessage> answer(PeerMessage message) {
        return switch (message) {
            case PeerMessage.Handshake theirs ->
                List.of(
                        PeerMessage.Handshake.of(
                                false,
                                theirs.infoHash(),
                                Hash160.sha1(address().toString().getBytes(StandardCharsets.UTF_8))),
                        Signal.HAVE_ALL,
                        new ExtensionHandshake(7, 0, info.bytes().remaining(), 0, 20, "Scripted").toMessage());
            case PeerMessage.Extended(int id, byte[] payload)
            when id == 7 ->
                List.of(MetadataMessage.answer(MetadataMessage.parse(payload).piece(), info)
                        .toMessage(1));
            case Signal signal when signal == Signal.INTERESTED -> List.of(Signal.UNCHOKE);
            case PeerMessage.Request(Block block) -> {
                askedBytes.addAndGet(block.size());
                yield List.of(new PeerMessage.Piece(
                        block, ByteBuffer.wrap(content, (int) block.start(info.pieces()), block.size())));
            }
            default -> List.of();
        };
    }

    @Override
    public void close() throws IOException {
        server.close();
        for (Socket socket : sockets) {
            socket.close();
        }
    }
}
