package shoal.verticles.mesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.List;
import shoal.bridge.kernel.group.MeshException;
import shoal.codec.base.Hash256;
import shoal.verticles.fuzz.Fuzzed;

/** The sealed records of a mesh's link, as somebody on the path changes them. Only what was sent may open, and only in its order. */
public final class RecordFuzz implements Fuzzed {
    private static final Hash256 KEY = Hash256.sha256(new byte[1]);
    private static final List<String> SENT = List.of("one", "", "the third");

    private final ServerSocketChannel listener =
            ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(null);

    public RecordFuzz() throws IOException {
        ((UnixDomainSocketAddress) listener.getLocalAddress())
                .getPath()
                .toFile()
                .deleteOnExit();
    }

    private SocketChannel call() throws IOException {
        var caller = SocketChannel.open(StandardProtocolFamily.UNIX);
        caller.connect(listener.getLocalAddress());
        return caller;
    }

    @Override
    public List<byte[]> seeds() throws IOException {
        try (SocketChannel sender = call();
                SocketChannel path = listener.accept()) {
            var link = new Link(sender, KEY, 1, 0);
            for (String message : SENT) {
                link.send(ByteBuffer.wrap(Fuzzed.utf8(message)));
            }
            sender.shutdownOutput();
            return List.of(Channels.newInputStream(path).readAllBytes());
        }
    }

    @Override
    public void read(byte[] input) throws IOException {
        try (SocketChannel path = call();
                SocketChannel receiver = listener.accept()) {
            path.write(ByteBuffer.wrap(input));
            path.shutdownOutput();
            var link = new Link(receiver, KEY, 0, 1);
            try {
                for (int opened = 0; link.poll() instanceof ByteBuffer message; opened++) {
                    assertTrue(opened < SENT.size(), "more has opened than was sent");
                    assertEquals(ByteBuffer.wrap(Fuzzed.utf8(SENT.get(opened))), message);
                }
            } catch (IOException | MeshException declared) {
                // Each input ends so, at the latest with its connection.
            }
        }
    }
}
