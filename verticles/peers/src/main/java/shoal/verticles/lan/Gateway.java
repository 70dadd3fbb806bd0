package shoal.verticles.lan;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import shoal.bridge.library.ProgramOutput;
import shoal.bridge.library.Windows;

/**
 * The router of this machine's default IPv4 route.
 *
 * @param own this machine's address on the router's network
 * @param pcp where the router takes PCP and NAT-PMP
 * @param ssdp where UPnP's search is sent; only the router's answer is read
 */
public record Gateway(InetAddress own, InetSocketAddress pcp, List<InetSocketAddress> ssdp) {
    private static final int PCP_PORT = 5351;
    private static final int SSDP_PORT = 1900;
    private static final Path LINUX_ROUTES = Path.of("/proc/net/route");
    private static final Path LINUX_NEIGHBOURS = Path.of("/proc/net/arp");
    private static final int ARP_MILLIS = 300;
    private static final String HARDWARE = "\\b\\p{XDigit}{1,2}(?:[:-]\\p{XDigit}{1,2}){5}\\b";
    private static final String IPV4 = "(\\d{1,3}(?:\\.\\d{1,3}){3})";
    private static final Pattern BSD_ROUTE = Pattern.compile("gateway: " + IPV4);
    private static final Pattern WINDOWS_ROUTE =
            Pattern.compile("(?m)^ *0\\.0\\.0\\.0 +0\\.0\\.0\\.0 +" + IPV4 + " +\\S+ +(\\d{1,9})");

    interface Finder {
        Gateway find() throws IOException;
    }

    InetAddress router() {
        return pcp.getAddress();
    }

    /** Tells this router from one with the same address in another network: by its hardware address, where the system lists one. */
    String identity() throws IOException {
        String address = router().getHostAddress();
        Optional<String> hardware = inNeighbours(neighbours(address), address);
        if (hardware.isEmpty()) {
            boolean _ = router().isReachable(ARP_MILLIS); // The system lists only neighbours that it has talked to.
            hardware = inNeighbours(neighbours(address), address);
        }
        return hardware.orElse(address);
    }

    private static String neighbours(String address) throws IOException {
        if (Files.isReadable(LINUX_NEIGHBOURS)) {
            return Files.readString(LINUX_NEIGHBOURS, StandardCharsets.ISO_8859_1);
        }
        return Windows.IS_HERE
                ? ProgramOutput.of(Windows.systemFolder().resolve("arp.exe").toString(), "-a", address)
                : ProgramOutput.of("/usr/sbin/arp", "-n", address);
    }

    /** Linux lists a neighbour that has not answered yet with zeros. */
    static Optional<String> inNeighbours(String table, String address) {
        return Pattern.compile("(?m)(?<![\\d.])" + Pattern.quote(address) + "(?![\\d.]).*?(" + HARDWARE + ")")
                .matcher(table)
                .results()
                .map(found -> found.group(1))
                .filter(hardware -> !hardware.matches("[0:-]+"))
                .findFirst();
    }

    /** Asks the operating system, and sends no packet. */
    static Gateway find() throws IOException {
        return at(requirePrivate(defaultRouter()));
    }

    /** This machine's address on the router's network; empty if the system names no router. It sends no packet. */
    public static Optional<InetAddress> ownAddress() {
        try {
            Optional<InetAddress> router = defaultRouter();
            return router.isPresent() ? Optional.of(at(router.get()).own()) : Optional.empty();
        } catch (IOException unknown) {
            return Optional.empty();
        }
    }

    private static Gateway at(InetAddress router) throws IOException {
        var pcp = new InetSocketAddress(router, PCP_PORT);
        try (var socket = new DatagramSocket()) {
            socket.connect(pcp);
            // Many routers answer the search only at its multicast address.
            var all = new InetSocketAddress(InetAddress.ofLiteral("239.255.255.250"), SSDP_PORT);
            return new Gateway(socket.getLocalAddress(), pcp, List.of(new InetSocketAddress(router, SSDP_PORT), all));
        }
    }

    static InetAddress requirePrivate(Optional<InetAddress> found) throws IOException {
        InetAddress router = found.orElseThrow(() -> new IOException("this machine has no default IPv4 gateway"));
        if (!router.isSiteLocalAddress()) {
            throw new IOException("the gateway " + router.getHostAddress()
                    + " has no private address, so it is no home router and was not asked");
        }
        return router;
    }

    static Optional<InetAddress> defaultRouter() throws IOException {
        if (Files.isReadable(LINUX_ROUTES)) {
            return inLinuxTable(Files.readString(LINUX_ROUTES, StandardCharsets.ISO_8859_1));
        }
        return System.getProperty("os.name", "").startsWith("Windows")
                ? inWindowsTable(ProgramOutput.of(
                        Windows.systemFolder().resolve("route.exe").toString(), "print", "-4", "0.0.0.0"))
                : inBsdRoute(ProgramOutput.of("/sbin/route", "-n", "get", "default"));
    }

    /** The columns are interface, destination, gateway, flags, two counts, metric and mask. */
    static Optional<InetAddress> inLinuxTable(String table) {
        return table.lines()
                .map(line -> line.strip().split("\\s+"))
                .filter(row -> row.length > 7 && row[1].equals("00000000") && row[7].equals("00000000"))
                .min(Comparator.comparingLong(row -> Long.parseLong(row[6])))
                .filter(row -> !row[2].equals("00000000"))
                .map(row -> Subnet.ipv4(ByteBuffer.allocate(4)
                        .order(ByteOrder.nativeOrder())
                        .putInt(Integer.parseUnsignedInt(row[2], 16))
                        .array()));
    }

    static Optional<InetAddress> inBsdRoute(String output) {
        return BSD_ROUTE.matcher(output).results().findFirst().map(found -> InetAddress.ofLiteral(found.group(1)));
    }

    static Optional<InetAddress> inWindowsTable(String output) {
        return WINDOWS_ROUTE
                .matcher(output)
                .results()
                .min(Comparator.comparingInt(found -> Integer.parseInt(found.group(2))))
                .map(found -> InetAddress.ofLiteral(found.group(1)));
    }
}
