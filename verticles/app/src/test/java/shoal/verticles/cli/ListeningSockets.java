package shoal.verticles.cli;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The UDP sockets and the listening TCP sockets of another process, in whichever network namespace it is, as Linux tells them. */
final class ListeningSockets {
    private static final String LISTEN = "0A";

    record Socket(String protocol, InetAddress host, int port) {}

    private ListeningSockets() {}

    static List<Socket> of(long pid) throws IOException {
        Path process = Path.of("/proc/" + pid);
        Set<String> own;
        try (Stream<Path> files = Files.list(process.resolve("fd"))) {
            own = files.map(UdpSockets::target).collect(Collectors.toSet());
        }
        var found = new ArrayList<Socket>();
        for (String name : List.of("tcp", "tcp6", "udp", "udp6")) {
            Path table = process.resolve("net").resolve(name);
            for (String line : Files.exists(table) ? Files.readAllLines(table) : List.<String>of()) {
                String[] cells = line.strip().split("\\s+");
                if (own.contains("socket:[" + cells[9] + "]") && (name.startsWith("udp") || cells[3].equals(LISTEN))) {
                    String[] address = cells[1].split(":");
                    String protocol = name.substring(0, 3).toUpperCase(Locale.ROOT);
                    found.add(new Socket(protocol, host(address[0]), Integer.parseInt(address[1], 16)));
                }
            }
        }
        return found;
    }

    /** The kernel prints an address as words of 32 bits in the processor's byte order. */
    private static InetAddress host(String hex) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(hex.length() / 2).order(ByteOrder.nativeOrder());
        for (int at = 0; at < hex.length(); at += 8) {
            bytes.putInt(Integer.parseUnsignedInt(hex, at, at + 8, 16));
        }
        return InetAddress.getByAddress(bytes.array());
    }
}
