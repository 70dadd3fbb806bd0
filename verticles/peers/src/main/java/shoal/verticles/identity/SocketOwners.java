package shoal.verticles.identity;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongPredicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import shoal.bridge.library.NativeLibrary;
import shoal.bridge.library.ProgramOutput;
import shoal.bridge.library.Windows;

/** Asks the system which TCP sockets belong to the account that runs this process. It blocks. */
public final class SocketOwners {
    private static final String END = "\\[?([\\p{XDigit}:.]+?)(?:%\\w+)?]?:(\\d+)";
    private static final Pattern LSOF_ROW = Pattern.compile("(?m)^n" + END + "->" + END + "$");
    private static final Pattern NETSTAT_ROW = Pattern.compile("(?m)^ *TCP +" + END + " +" + END + " .* (\\d+) *$");

    /** One side of a connection. */
    public record Socket(InetSocketAddress local, InetSocketAddress remote) {}

    private SocketOwners() {}

    /** Returns those of the sockets that a process of this account holds. @throws IOException if the system does not tell */
    public static Set<Socket> ownOf(Set<Socket> sockets) throws IOException {
        String system = NativeLibrary.platform();
        if (system.startsWith("windows")) {
            String user = userOf(ProcessHandle.current().pid())
                    .orElseThrow(() -> new IOException("this process has no user"));
            String table = ProgramOutput.of(
                    Windows.systemFolder().resolve("netstat.exe").toString(), "-ano");
            return inNetstat(
                    table,
                    sockets,
                    process -> userOf(process).filter(user::equals).isPresent());
        }
        return system.startsWith("macos") ? byLsof("/usr/sbin/lsof", sockets) : onLinux(sockets);
    }

    private static Optional<String> userOf(long process) {
        return ProcessHandle.of(process).flatMap(each -> each.info().user());
    }

    /** A table that changes while it is read can lose a row, so a socket that is missing is sought once more. */
    private static Set<Socket> onLinux(Set<Socket> sockets) throws IOException {
        String user = Integer.toUnsignedString((Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid"));
        Set<Socket> own = new HashSet<>();
        for (String name : List.of("tcp", "tcp6", "tcp", "tcp6")) {
            Path table = Path.of("/proc/net", name);
            if (own.size() < sockets.size() && (name.equals("tcp") || Files.exists(table))) {
                own.addAll(inLinuxTable(Files.readString(table, StandardCharsets.ISO_8859_1), sockets, user));
            }
        }
        return own;
    }

    /** A socket that its process has closed has no inode, and is listed as root's. */
    static Set<Socket> inLinuxTable(String table, Set<Socket> sockets, String user) {
        return table.lines()
                .skip(1)
                .map(line -> line.strip().split(" +"))
                .filter(row -> row[7].equals(user) && !row[9].equals("0"))
                .map(row -> new Socket(ofLinux(row[1]), ofLinux(row[2])))
                .filter(sockets::contains)
                .collect(Collectors.toSet());
    }

    /** The address is printed in words of 32 bits, each in the processor's order. */
    private static InetSocketAddress ofLinux(String end) {
        int digits = end.indexOf(':');
        ByteBuffer address = ByteBuffer.allocate(digits / 2).order(ByteOrder.nativeOrder());
        for (int at = 0; at < digits; at += 8) {
            address.putInt(Integer.parseUnsignedInt(end, at, at + 8, 16));
        }
        try {
            return new InetSocketAddress(
                    InetAddress.getByAddress(address.array()), Integer.parseInt(end.substring(digits + 1), 16));
        } catch (UnknownHostException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    static Set<Socket> byLsof(String program, Set<Socket> sockets) throws IOException {
        String table = ProgramOutput.of(program, "-nPwa", "-Fn", "-iTCP", "-u", System.getProperty("user.name"));
        return LSOF_ROW.matcher(table)
                .results()
                .map(SocketOwners::socket)
                .filter(sockets::contains)
                .collect(Collectors.toSet());
    }

    static Set<Socket> inNetstat(String table, Set<Socket> sockets, LongPredicate isOwnProcess) {
        return NETSTAT_ROW
                .matcher(table)
                .results()
                .filter(row -> sockets.contains(socket(row)) && isOwnProcess.test(Long.parseLong(row.group(5))))
                .map(SocketOwners::socket)
                .collect(Collectors.toSet());
    }

    private static Socket socket(MatchResult row) {
        return new Socket(
                new InetSocketAddress(InetAddress.ofLiteral(row.group(1)), Integer.parseInt(row.group(2))),
                new InetSocketAddress(InetAddress.ofLiteral(row.group(3)), Integer.parseInt(row.group(4))));
    }
}
