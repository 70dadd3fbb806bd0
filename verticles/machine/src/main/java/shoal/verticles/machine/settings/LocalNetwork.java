package shoal.verticles.machine.settings;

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
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import shoal.verticles.lan.Gateway;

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
                    String name = Objects.requireNonNullElse(each.getDisplayName(), each.getName());
                    each.inetAddresses().forEach(address -> links.add(new Link(name, address, isDefault)));
                }
            }
            return routes.isEmpty() ? DefaultRoute.OF_SYSTEM.mark(links) : links;
        }
    }

    /** Finds the default route where no file tells it. That takes a process, so the answer is kept while the addresses stay the same. */
    final class DefaultRoute {
        private static final DefaultRoute OF_SYSTEM = new DefaultRoute(Gateway::ownAddress);

        private final Supplier<Optional<InetAddress>> towardsRouter;
        private List<Link> askedFor = List.of();
        private Optional<InetAddress> own = Optional.empty();

        DefaultRoute(Supplier<Optional<InetAddress>> towardsRouter) {
            this.towardsRouter = towardsRouter;
        }

        synchronized List<Link> mark(List<Link> links) {
            if (!links.equals(askedFor)) {
                own = towardsRouter.get();
                askedFor = links;
            }
            return links.stream()
                    .map(link -> new Link(link.name(), link.address(), own.equals(Optional.of(link.address()))))
                    .toList();
        }
    }
}
