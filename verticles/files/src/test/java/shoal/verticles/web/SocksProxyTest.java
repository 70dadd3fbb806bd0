package shoal.verticles.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SocksProxyTest {
    /** The proxy speaks RFC 1928, and answers in the place of a host that does not exist. */
    @Test
    void aRequestGoesThroughTheSocksProxyOfTheEnvironment() throws Exception {
        try (var proxy = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
            var request = new ProxySettings(Map.of("ALL_PROXY", "socks5://127.0.0.1:" + proxy.getLocalPort()))
                    .open(URI.create("http://models.invalid/a.gguf"));
            var status = new FutureTask<>(request::getResponseCode);
            Thread.startVirtualThread(status);
            try (Socket client = proxy.accept()) {
                var in = client.getInputStream();
                var out = client.getOutputStream();
                assertEquals(5, in.read());
                in.skipNBytes(in.read());
                out.write(new byte[] {5, 0});
                in.skipNBytes(4);
                assertEquals("models.invalid", new String(in.readNBytes(in.read()), StandardCharsets.US_ASCII));
                in.skipNBytes(2);
                out.write(new byte[] {5, 0, 0, 1, 0, 0, 0, 0, 0, 0});
                assertEquals(
                        "GET /a.gguf HTTP/1.1",
                        new BufferedReader(new InputStreamReader(in, StandardCharsets.US_ASCII)).readLine());
                out.write("HTTP/1.1 204 No Content\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                assertEquals(204, status.get());
            }
        }
    }
}
