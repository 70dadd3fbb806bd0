package shoal.verticles.swarm;

import java.io.Closeable;
import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.member.InvitationCode;
import shoal.codec.wire.Frame;
import shoal.verticles.config.Profile;
import shoal.verticles.lan.NearbySwarms;
import shoal.verticles.lan.PortMapping;
import shoal.verticles.launcher.OwnAddresses;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Reach;

/** What the owner's machine asks of its home network: a port at the router, and that neighbours hear of the swarm. */
public final class HomeNetwork {
    private static final Logger LOG = LoggerFactory.getLogger(HomeNetwork.class);
    private static final Duration ROUTER_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration SEARCH = Duration.ofSeconds(3);

    private HomeNetwork() {}

    /** This machine's IPv4 address in its local network; null if it listens on loopback or IPv6 alone. */
    private static @Nullable InetAddress own(MachineSettings settings) throws IOException {
        InetAddress own = InetAddress.getByName(new OwnAddresses(settings.profile()).local());
        return own instanceof Inet4Address && !own.isLoopbackAddress() ? own : null;
    }

    /**
     * Has the router forward the port until the process ends.
     *
     * @param opened gets the outer address, also when it changes later
     * @return a clause for the user on what the router did; empty where there is no router to ask
     */
    static String openPort(MachineSettings settings, int port, Consumer<Endpoint> opened) {
        try {
            if (own(settings) == null || settings.addresses(port).stream().anyMatch(Reach::isPublic)) {
                return "";
            }
            PortMapping mapping = PortMapping.open(port, ROUTER_TIMEOUT);
            Runtime.getRuntime()
                    .addShutdownHook(Thread.ofPlatform().name("port mapping").unstarted(mapping::close));
            mapping.onChange(opened);
            opened.accept(mapping.outside());
            return "the router forwards UDP " + mapping.outside() + " by " + mapping.how();
        } catch (IOException refused) {
            return String.valueOf(refused.getMessage());
        }
    }

    /** Announces the swarm by mDNS until the process ends. */
    static void announce(MachineSettings settings, SwarmBook book, int port) {
        try {
            InetAddress own = own(settings);
            if (own != null) {
                Closeable announcement = NearbySwarms.announce(
                        own, book.roster().charter().name(), Frame.copy(InvitationCode.prefixOf(book.owner())), port);
                Runtime.getRuntime()
                        .addShutdownHook(Thread.ofPlatform()
                                .name("mDNS goodbye")
                                .unstarted(() -> {
                                    try {
                                        announcement.close();
                                    } catch (IOException failure) {
                                        LOG.debug("no goodbye was said: {}", failure.getMessage());
                                    }
                                }));
            }
        } catch (IOException noMulticast) {
            LOG.warn("shoal join will not list this swarm: {}", noMulticast.getMessage());
        }
    }

    /** Waits until the machine has an address in a network, or the one that it is told to listen on. A service may start before it has. */
    public static void await(MachineSettings settings, Duration timeout) throws IOException, InterruptedException {
        long until = System.nanoTime() + timeout.toNanos();
        for (boolean isFirst = true; !isUp(settings.profile()) && System.nanoTime() - until < 0; isFirst = false) {
            if (isFirst) {
                System.out.println("waiting for the network");
            }
            Thread.sleep(Duration.ofMillis(500));
        }
    }

    private static boolean isUp(Profile profile) throws IOException {
        InetAddress own = InetAddress.getByName(new OwnAddresses(profile).local());
        return profile.quic().isLoopback()
                || !own.isLoopbackAddress() && NetworkInterface.getByInetAddress(own) != null;
    }

    /** Listens for a few seconds. */
    public static List<NearbySwarms.Found> nearby(MachineSettings settings) throws IOException {
        InetAddress own = own(settings);
        return own == null ? List.of() : NearbySwarms.find(own, SEARCH);
    }

    /** Where the local network has the code's swarm now, which may not be where the code says. */
    static List<Endpoint> find(MachineSettings settings, InvitationCode code) {
        try {
            InetAddress own = own(settings);
            return own == null
                    ? List.of()
                    : NearbySwarms.find(own, Frame.copy(code.owner()), SEARCH).map(NearbySwarms.Found::address).stream()
                            .toList();
        } catch (IOException noMulticast) {
            return List.of();
        }
    }
}
