package shoal.verticles.machine.settings;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;

/** Decides where the event bus listens, and which addresses this process tells others. */
public final class OwnAddresses {
    /** The bridges of containers and virtual machines, and tunnels, as Linux and macOS name them and as Windows describes them. */
    private static final Pattern VIRTUAL =
            Pattern.compile("(docker|br-|veth|virbr|lx[cd]br|podman|cni|vmnet|vboxnet|bridge1|utun).*"
                    + "|.*(Virtual|VPN|Tunnel|TAP-).*");

    private final Profile profile;
    private final LocalNetwork network;

    /**
     * @param bind where the bus listens
     * @param told where others reach the bus: that address, or a router that forwards its ports
     * @param quic where others reach QUIC, with port 0 for the bound one; empty for the bound address
     */
    public record Choice(InetAddress bind, InetAddress told, List<Endpoint> quic) {}

    /** @throws ProfileException if {@code cluster.host} cannot be used, whatever a bootstrap will say */
    public OwnAddresses(Profile profile) throws IOException {
        this(profile, new LocalNetwork.ThisMachine());
    }

    OwnAddresses(Profile profile, LocalNetwork network) throws IOException {
        this.profile = profile;
        this.network = network;
        String host = profile.cluster().host();
        if (host == null) {
            return;
        }
        InetAddress named = resolve("cluster.host", host);
        if (named.isAnyLocalAddress()) {
            throw new ProfileException(
                    "cluster.host is " + host + "; name the one address of this machine that the others reach.");
        }
        if (!named.isLoopbackAddress() && profile.cluster().secretFile() == null) {
            throw new ProfileException("cluster.host " + host
                    + " can be reached from elsewhere, so cluster.secretFile must name the cluster's secret. Make one with: "
                    + "head -c 32 /dev/urandom | base64 > FILE");
        }
        if (!network.isOwn(named) && !named.equals(advertised())) {
            throw new ProfileException("cluster.host " + host
                    + " is no address of this machine. Name one, or pass a router's address with --advertise-addr.");
        }
    }

    /**
     * @param welcome a bootstrap's, with bus members; null for the process that founds the cluster
     * @throws ProfileException if the cluster is on another machine and the bus would stay on loopback
     */
    public Choice choose(ConnectionFrame.@Nullable Welcome welcome) throws IOException {
        InetAddress member = welcome == null
                ? null
                : InetAddress.getByName(welcome.busMembers().getFirst().host());
        String host = profile.cluster().host();
        InetAddress named = host == null ? null : resolve("cluster.host", host);
        InetAddress bind = named != null && network.isOwn(named) ? named : followListenAddress(member);
        if (welcome != null && member != null && member.isLoopbackAddress() && isElsewhere(welcome)) {
            throw new ProfileException(
                    "the bootstrap's event bus listens on " + text(member)
                            + " only, so no other machine can join. Set cluster.secretFile on all machines, and remove or correct cluster.host there.");
        }
        if (bind.isLoopbackAddress() && member != null && !network.isOwn(member)) {
            throw new ProfileException(
                    "the cluster's event bus is at " + text(member) + ", but this machine's would listen on "
                            + text(bind) + " only. "
                            + (host == null
                                    ? "Pass --listen-addr with this machine's address, or 0.0.0.0."
                                    : "Set cluster.host to this machine's address, or remove it."));
        }

        InetAddress advertised = bind.isLoopbackAddress() ? null : advertised();
        InetAddress told = advertised != null
                        && !network.isOwn(advertised)
                        && (!bind.equals(named) || isSeenAt(advertised, welcome))
                ? advertised
                : bind;
        return new Choice(bind, told, quic(bind, welcome));
    }

    /**
     * Whether this process takes part in the clustered bus. It does not where the bootstrap has none, or where a router hides it
     * and no setting says that the router forwards ports.
     */
    public boolean joinsBus(ConnectionFrame.@Nullable Welcome welcome) throws IOException {
        if (!profile.cluster().eventBus()) {
            return false;
        }
        if (welcome == null || !welcome.introduction().info().takes(StreamKind.COMMAND)) {
            return true;
        }
        boolean isArranged =
                profile.cluster().host() != null || !profile.quic().advertise().isEmpty();
        InetAddress seen = InetAddress.getByName(welcome.observed().host());
        return !welcome.busMembers().isEmpty()
                && (isArranged
                        || profile.cluster().secretFile() == null
                        || network.isOwn(seen)
                        || !isSeenAt(seen, welcome));
    }

    /** The addresses to tell others where there is no bus, with port 0 for the bound one. */
    public List<Endpoint> withoutBus(ConnectionFrame.@Nullable Welcome welcome) throws IOException {
        return quic(InetAddress.getLoopbackAddress(), welcome);
    }

    /** The address by which the machines of the local network most likely reach this one. */
    public String local() throws IOException {
        return profile.quic().isAnyAddress()
                ? text(mainAddress())
                : profile.quic().host();
    }

    /** The same whatever QUIC listens on; loopback without a network. */
    public static String ofMachine() throws IOException {
        return new OwnAddresses(new ProfileReader().set("quic.host=0.0.0.0").read()).local();
    }

    private boolean isElsewhere(ConnectionFrame.Welcome bootstrap) throws IOException {
        InetAddress address = bootstrap.endpoints().isEmpty()
                ? null
                : lookUp(bootstrap.endpoints().getFirst().host());
        return address != null
                && !address.isAnyLocalAddress()
                && !network.isOwn(address)
                && !InetAddress.getByName(bootstrap.observed().host()).isLoopbackAddress();
    }

    private InetAddress followListenAddress(@Nullable InetAddress member) throws IOException {
        if (profile.cluster().secretFile() == null || profile.quic().isLoopback()) {
            return InetAddress.ofLiteral("127.0.0.1");
        }
        if (!profile.quic().isAnyAddress()) {
            InetAddress listened = resolve("quic.host", profile.quic().host());
            if (!network.isOwn(listened)) {
                throw new ProfileException("quic.host " + profile.quic().host()
                        + " is no address of this machine. Name one with --listen-addr, or 0.0.0.0 for all.");
            }
            return listened;
        }
        InetAddress advertised = advertised();
        if (advertised != null && network.isOwn(advertised)) {
            return advertised;
        }
        return member == null ? mainAddress() : network.sourceFor(member);
    }

    /** Whether the bus goes through the router too. It need not: {@code cluster.host} may lie in a VPN that QUIC does not use. */
    private static boolean isSeenAt(InetAddress router, ConnectionFrame.@Nullable Welcome welcome) throws IOException {
        if (welcome == null || !InetAddress.getByName(welcome.observed().host()).equals(router)) {
            return false;
        }
        InetAddress bus = InetAddress.getByName(welcome.busMembers().getFirst().host());
        return welcome.endpoints().stream().anyMatch(quic -> bus.equals(lookUp(quic.host())));
    }

    private List<Endpoint> quic(InetAddress bus, ConnectionFrame.@Nullable Welcome welcome) throws IOException {
        if (!profile.quic().advertise().isEmpty() || !profile.quic().isAnyAddress()) {
            return profile.quic().advertised();
        }
        boolean busServes = !bus.isLoopbackAddress() && isListenedOn(bus);
        InetAddress seen = welcome == null
                ? null
                : InetAddress.getByName(welcome.observed().host());
        if (seen != null && !(seen.isLoopbackAddress() && busServes)) {
            return List.of(new Endpoint(text(seen), 0));
        }
        InetAddress own = busServes ? bus : mainAddress();
        return own.isLoopbackAddress() ? List.of() : List.of(new Endpoint(text(own), 0));
    }

    private boolean isListenedOn(InetAddress address) {
        return address instanceof Inet4Address || profile.quic().host().contains(":");
    }

    /** The address that other machines most likely reach; loopback if there is none. */
    private InetAddress mainAddress() throws IOException {
        return network.links().stream()
                .filter(link -> !link.address().isLoopbackAddress()
                        && !link.address().isLinkLocalAddress()
                        && isListenedOn(link.address()))
                .min(Comparator.comparing((LocalNetwork.Link link) -> !link.hasDefaultRoute())
                        .thenComparing(link -> VIRTUAL.matcher(link.name()).matches())
                        .thenComparing(link -> !(link.address() instanceof Inet4Address)))
                .map(LocalNetwork.Link::address)
                .orElse(InetAddress.getLoopbackAddress());
    }

    /** Null also for a name that only other machines can resolve. */
    private @Nullable InetAddress advertised() {
        List<Endpoint> all = profile.quic().advertised();
        return all.isEmpty() ? null : lookUp(all.getFirst().host());
    }

    private static InetAddress resolve(String key, String host) {
        InetAddress address = lookUp(host);
        if (address == null) {
            throw new ProfileException(key + " is '" + host + "', which no address belongs to.");
        }
        return address;
    }

    /** Loopback comes last, because Debian lists a machine's own name under 127.0.1.1. */
    private static @Nullable InetAddress lookUp(String host) {
        try {
            return Stream.of(InetAddress.getAllByName(host))
                    .min(Comparator.comparing(InetAddress::isLoopbackAddress))
                    .orElse(null);
        } catch (UnknownHostException unknown) {
            return null;
        }
    }

    /** The address without its IPv6 zone, which means nothing on another machine. */
    public static String text(InetAddress address) {
        return address.getHostAddress().replaceFirst("%.*", "");
    }
}
