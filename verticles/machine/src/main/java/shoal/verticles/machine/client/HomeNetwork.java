package shoal.verticles.machine.client;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Frame;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.LocalNetworkPermission;
import shoal.verticles.lan.NearbySwarms;
import shoal.verticles.lan.WslNat;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.OwnAddresses;

/** What a machine finds in its home network. */
public final class HomeNetwork {
    private static final Duration SEARCH = Duration.ofSeconds(3);

    private HomeNetwork() {}

    /** This machine's IPv4 address in its local network; null if it listens on loopback or IPv6 alone. */
    private static @Nullable InetAddress own(MachineSettings settings) throws IOException {
        InetAddress own = InetAddress.getByName(new OwnAddresses(settings.profile()).local());
        return own instanceof Inet4Address && !own.isLoopbackAddress() ? own : null;
    }

    /**
     * Waits until the machine has the address that it is told to listen on, since a service may start before it has. One that listens on
     * all starts at once, and its {@code AddressWatch} finds the network when that comes.
     */
    public static void await(Environment environment, MachineSettings settings, Duration timeout)
            throws IOException, InterruptedException {
        long until = System.nanoTime() + timeout.toNanos();
        for (boolean isFirst = true; !isUp(settings.profile()) && System.nanoTime() - until < 0; isFirst = false) {
            if (isFirst) {
                environment.println("waiting for the network");
            }
            Thread.sleep(Duration.ofMillis(500));
        }
    }

    private static boolean isUp(Profile profile) throws IOException {
        InetAddress wanted = InetAddress.getByName(profile.quic().host());
        return wanted.isAnyLocalAddress()
                || wanted.isLoopbackAddress()
                || NetworkInterface.getByInetAddress(wanted) != null;
    }

    /** Other machines would only seem to be off. */
    public static void tellIfBarred(Environment environment, MachineSettings settings) throws IOException {
        if (!settings.profile().quic().isLoopback()) {
            barriers(WslNat.isHere(), LocalNetworkPermission.isRefused())
                    .forEach(text -> environment.println("This machine: " + text));
        }
    }

    /** What the system puts between this machine and its network, each with its remedy. */
    public static Stream<String> barriers(boolean isBehindWsl, boolean isRefused) {
        return Stream.concat(
                Stream.of(WslNat.CAUSE + ". " + WslNat.REMEDY).filter(_ -> isBehindWsl),
                Stream.of(LocalNetworkPermission.REFUSED + ". " + LocalNetworkPermission.REMEDY)
                        .filter(_ -> isRefused));
    }

    /** Listens for a few seconds. */
    public static List<NearbySwarms.Found> nearby(MachineSettings settings) throws IOException {
        InetAddress own = own(settings);
        return own == null ? List.of() : NearbySwarms.find(own, SEARCH);
    }

    /** Where the local network has this owner's swarm now, which may not be where a code or a roster says. */
    public static List<Endpoint> find(MachineSettings settings, ByteBuffer ownerPrefix) {
        try {
            InetAddress own = own(settings);
            return own == null
                    ? List.of()
                    : NearbySwarms.find(own, Frame.copy(ownerPrefix), SEARCH).map(NearbySwarms.Found::address).stream()
                            .toList();
        } catch (IOException noMulticast) {
            return List.of();
        }
    }
}
