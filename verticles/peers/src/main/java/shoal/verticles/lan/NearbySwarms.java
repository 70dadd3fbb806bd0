package shoal.verticles.lan;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import javax.jmdns.JmDNS;
import javax.jmdns.ServiceEvent;
import javax.jmdns.ServiceInfo;
import javax.jmdns.ServiceListener;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;

/**
 * Swarms in the local network, by multicast DNS (RFC 6762, 6763). An announcement holds the swarm's name, the beginning of its
 * owner's id, an address and a port. Any host can announce anything, so a caller must check which key answers at an address.
 */
public final class NearbySwarms {
    public static final int MAX_PREFIX_BYTES = 32;
    static final int MAX_NAME_CHARACTERS = 48;
    private static final int MAX_FOUND = 64;
    private static final String TYPE = "_shoal._udp.local.";
    private static final Pattern PREFIX = Pattern.compile("([0-9a-f]{2}){1," + MAX_PREFIX_BYTES + "}");
    private static final Pattern UNPRINTABLE = Pattern.compile("[\\p{C}\\p{Zl}\\p{Zp}]");

    private NearbySwarms() {}

    /**
     * @param name printable, and at most 48 characters
     * @param idPrefix in lower-case hex
     * @param address lies in the network that was searched
     */
    public record Found(String name, String idPrefix, Endpoint address) {
        /** Whether the shorter of the two prefixes begins the longer. */
        public boolean hasOwner(byte[] ownerIdPrefix) {
            String hex = HexFormat.of().formatHex(ownerIdPrefix);
            return idPrefix.startsWith(hex) || hex.startsWith(idPrefix);
        }
    }

    /**
     * Announces on the network of {@code own} until the result is closed. Others see it after a few seconds, in which mDNS makes
     * sure that the name is free. Closing says goodbye, which blocks for about two seconds.
     *
     * @throws IOException if {@code own} is no IPv4 address of this machine, or multicast cannot be used
     */
    public static Closeable announce(InetAddress own, String swarmName, byte[] ownerIdPrefix, int port)
            throws IOException {
        Bounds.requireRange("bytes of the id", ownerIdPrefix.length, 1, MAX_PREFIX_BYTES);
        Bounds.requireRange("port", port, 1, 65_535);
        subnetOf(own);
        String label = label(own) + "-" + port;
        Map<String, String> text =
                Map.of("name", printable(swarmName), "id", HexFormat.of().formatHex(ownerIdPrefix));
        JmDNS dns = open(own, label);
        try {
            dns.registerService(ServiceInfo.create(TYPE, label, port, 0, 0, text));
        } catch (IOException | RuntimeException failed) {
            dns.close();
            throw failed;
        }
        return dns;
    }

    /** Listens for the whole of {@code patience}, and returns at most 64 announcements, sorted by name. */
    public static List<Found> find(InetAddress own, Duration timeout) throws IOException {
        return listen(own, timeout, _ -> true, false);
    }

    /** Returns as soon as a swarm of this owner is seen. */
    public static Optional<Found> find(InetAddress own, byte[] ownerIdPrefix, Duration timeout) throws IOException {
        return listen(own, timeout, found -> found.hasOwner(ownerIdPrefix), true).stream()
                .findFirst();
    }

    private static List<Found> listen(InetAddress own, Duration timeout, Predicate<Found> isWanted, boolean oneIsEnough)
            throws IOException {
        Deadline deadline = Deadline.after(timeout);
        Subnet subnet = subnetOf(own);
        var all = new LinkedHashMap<String, Found>();
        var enough = new CountDownLatch(1);
        JmDNS dns = open(own, label(own) + "-p" + ProcessHandle.current().pid());
        try {
            dns.addServiceListener(TYPE, new ServiceListener() {
                @Override
                public void serviceAdded(ServiceEvent event) {
                    // jmDNS asks for the details by itself, and reports them as resolved.
                }

                @Override
                public void serviceRemoved(ServiceEvent event) {
                    synchronized (all) {
                        all.remove(event.getName());
                    }
                }

                @Override
                public void serviceResolved(ServiceEvent event) {
                    ServiceInfo info = event.getInfo();
                    read(info, List.of(info.getInet4Addresses()), subnet)
                            .filter(isWanted)
                            .ifPresent(found -> {
                                synchronized (all) {
                                    if (all.size() < MAX_FOUND) {
                                        all.put(event.getName(), found);
                                    }
                                }
                                if (oneIsEnough) {
                                    enough.countDown();
                                }
                            });
                }
            });
            enough.await(deadline.millisLeft(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException interrupted) {
            throw Deadline.interrupted();
        } finally {
            closeInBackground(dns);
        }
        synchronized (all) {
            return all.values().stream()
                    .distinct()
                    .sorted(Comparator.comparing(Found::name)
                            .thenComparing(found -> found.address().toString()))
                    .toList();
        }
    }

    /** Empty for an announcement that is incomplete, or that points out of the network. */
    static Optional<Found> read(ServiceInfo info, List<InetAddress> addresses, Subnet subnet) {
        String name = info.getPropertyString("name");
        String id = info.getPropertyString("id");
        if (name == null || id == null || !PREFIX.matcher(id).matches() || info.getPort() == 0) {
            return Optional.empty();
        }
        return addresses.stream()
                .filter(subnet::contains)
                .findFirst()
                .map(address -> new Found(printable(name), id, new Endpoint(address.getHostAddress(), info.getPort())));
    }

    private static String printable(String name) {
        String clean = UNPRINTABLE.matcher(name).replaceAll("?").strip();
        int characters = Math.min(MAX_NAME_CHARACTERS, clean.codePointCount(0, clean.length()));
        return clean.substring(0, clean.offsetByCodePoints(0, characters));
    }

    /** The machine's own host name is not used: the system's responder answers for it, and it need not be told. */
    private static String label(InetAddress own) {
        return "shoal-" + own.getHostAddress().replace('.', '-');
    }

    /** jmDNS asks for the address's name. Where the name server does not answer, that would take longer than a search. */
    private static JmDNS open(InetAddress own, String label) throws IOException {
        return JmDNS.create(InetAddress.getByAddress(label, own.getAddress()), label);
    }

    private static Subnet subnetOf(InetAddress own) throws IOException {
        return Subnet.around(own)
                .orElseThrow(() -> new IOException(own.getHostAddress() + " is no IPv4 address of this machine"));
    }

    /** jmDNS takes seconds to close, for which a search need not wait. */
    private static void closeInBackground(JmDNS dns) {
        Thread.ofPlatform().daemon().name("mdns-close").start(() -> {
            try {
                dns.close();
            } catch (IOException failed) {
                throw new UncheckedIOException(failed);
            }
        });
    }
}
