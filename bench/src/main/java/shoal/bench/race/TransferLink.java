package shoal.bench.race;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Switch;

/** What a transfer crosses: a switch with Ethernet's packets of 1,500 bytes, or loopback where no such network can be made. */
final class TransferLink implements AutoCloseable {
    /** Most new desktop computers have such a port. */
    static final int MBIT = 2_500;

    private static final String SERVER = "server";

    private final @Nullable Switch network;

    private TransferLink(@Nullable Switch network) {
        this.network = network;
    }

    static TransferLink loopback() {
        return new TransferLink(null);
    }

    static TransferLink cables(int receivers) throws IOException, InterruptedException {
        var network = new Switch();
        var link = new TransferLink(network);
        try {
            network.add(SERVER);
            for (int number = 0; number < receivers; number++) {
                network.add(receiver(number));
            }
            link.limitServer(MBIT);
            return link;
        } catch (IOException failure) {
            network.close();
            throw failure;
        }
    }

    private static String receiver(int number) {
        return "receiver" + number;
    }

    boolean isCable() {
        return network != null;
    }

    void limitServer(int mbit) throws IOException, InterruptedException {
        if (network != null) {
            network.link(SERVER, Conditions.PERFECT.withRate(mbit * 1_000_000L, Duration.ofMillis(20)));
        }
    }

    /** An address at which a server may listen. */
    Endpoint freeAddress() throws IOException {
        try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return new Endpoint(network == null ? "127.0.0.1" : network.address(SERVER), socket.getLocalPort());
        }
    }

    List<String> onServer(List<String> command) {
        return network == null ? command : network.namespaces().on(SERVER, command);
    }

    /** No proxy leads to the server. */
    List<String> onReceiver(int number, List<String> command) {
        List<String> direct = Stream.concat(Stream.of("env", "no_proxy=*", "NO_PROXY=*"), command.stream())
                .toList();
        return network == null ? direct : network.namespaces().on(receiver(number), direct);
    }

    /** Waits until a server takes TCP connections. */
    void await(Process server, Endpoint address) throws IOException, InterruptedException {
        for (int attempt = 0; attempt < 500; attempt++) {
            if (server.waitFor(20, TimeUnit.MILLISECONDS)) {
                throw new IllegalStateException("the server ended with code " + server.exitValue());
            }
            if (network == null
                    ? answers(address)
                    : Namespaces.call(network.namespaces().threads(SERVER), () -> answers(address))) {
                return;
            }
        }
        throw new IllegalStateException("nothing listens on " + address + " after 10 s");
    }

    private static boolean answers(Endpoint address) {
        try (var socket = new Socket()) {
            socket.connect(new InetSocketAddress(address.host(), address.port()), 100);
            return true;
        } catch (IOException notYet) {
            return false;
        }
    }

    @Override
    public void close() throws IOException, InterruptedException {
        if (network != null) {
            network.close();
        }
    }
}
