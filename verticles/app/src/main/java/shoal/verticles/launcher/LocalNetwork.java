package shoal.verticles.launcher;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** What the operating system knows of this machine's addresses and routes. Its methods may block, and send no packet. */
interface LocalNetwork {
    boolean isOwn(InetAddress address) throws IOException;

    /** The address from which packets to the target would leave. */
    InetAddress sourceFor(InetAddress target) throws IOException;

    /** The addresses of the interfaces that are up. */
    List<Link> links() throws IOException;

    record Link(String name, InetAddress address, boolean hasDefaultRoute) {}

    /** The machine that this process runs on. */
    final class ThisMachine implements LocalNetwork {
        private static final Path LINUX_ROUTES = Path.of("/proc/net/route");
        private static final int DISCARD_PORT = 9;

        @Override
        public boolean isOwn(InetAddress address) throws IOException {
            return address.isLoopbackAddress() || NetworkInterface.getByInetAddress(address) != null;
        }

        @Override
        public InetAddress sourceFor(InetAddress target) throws IOException {
            try (var socket = new DatagramSocket()) {
                socket.connect(new InetSocketAddress(target, DISCARD_PORT));
                return socket.getLocalAddress();
            } catch (SocketException noRoute) {
                throw new IOException(
                        "this machine has no route to the cluster's event bus at " + target.getHostAddress()
                                + ". Check cluster.host of the bootstrap.",
                        noRoute);
            }
        }

        @Override
        public List<Link> links() throws IOException {
            List<String> routes = Files.isReadable(LINUX_ROUTES) ? Files.readAllLines(LINUX_ROUTES) : List.of();
            var links = new ArrayList<Link>();
            for (NetworkInterface each : NetworkInterface.networkInterfaces().toList()) {
                if (each.isUp()) {
                    boolean isDefault =
                            routes.stream().anyMatch(route -> route.startsWith(each.getName() + "\t00000000\t"));
                    each.inetAddresses().forEach(address -> links.add(new Link(each.getName(), address, isDefault)));
                }
            }
            return links;
        }
    }
}
