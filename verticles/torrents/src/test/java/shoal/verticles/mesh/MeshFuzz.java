package shoal.verticles.mesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.Arrays;
import java.util.List;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.verticles.fuzz.Fuzzed;

/** The greeting at a mesh's port. A caller without a ticket is hung up on. */
public final class MeshFuzz implements Fuzzed {
    private static volatile int port;

    public MeshFuzz() throws IOException {
        var mesh = new MeshPort(new Endpoint("127.0.0.1", 0));
        mesh.seat(Hash256.sha256(new byte[1]), 1);
        port = mesh.port();
    }

    /** 0 until there is one. */
    public static int port() {
        return port;
    }

    @Override
    public List<byte[]> seeds() {
        return List.of(Hash256.ZERO.toBytes());
    }

    @Override
    public void read(byte[] input) throws IOException {
        try (var caller = new Socket(InetAddress.getLoopbackAddress(), port)) {
            caller.setSoLinger(true, 0); // Else each input would keep a port of this machine for a minute.
            caller.getOutputStream().write(Arrays.copyOf(input, Hash256.SIZE_BYTES));
            assertEquals(-1, caller.getInputStream().read());
        }
    }
}
