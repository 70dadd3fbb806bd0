package shoal.verticles.torrent.spi;

import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;

/** Keeps the addresses that strangers name from leading to the services of this machine and its network. */
public final class Hearsay {
    /** Stands for a sender whose address is hidden or proves nothing. It lies in a range for documentation (RFC 5737). */
    public static final PeerAddress INTERNET = PeerAddress.of(new byte[] {(byte) 203, 0, 113, 1}, 1);

    /** Each costs a lookup, and trackers that name hosts at all name few. */
    private static final int MAX_NAMES = 8;

    private static final Pattern ANNOUNCE = Pattern.compile("(?!.*\\.\\.)[\\w./~-]*/announce[\\w./-]*");

    private Hearsay() {}

    /** Null for a name. */
    public static @Nullable PeerAddress literal(@Nullable Endpoint address) {
        try {
            return address == null
                    ? null
                    : PeerAddress.of(
                            InetAddress.ofLiteral(address.host().replaceFirst("%.*", ""))
                                    .getAddress(),
                            address.port());
        } catch (IllegalArgumentException name) {
            return null;
        }
    }

    /** The addresses of a host; none where only a proxy knows it. It blocks. */
    public static List<PeerAddress> resolve(String host, int port) {
        try {
            return Stream.of(InetAddress.getAllByName(host))
                    .map(each -> PeerAddress.of(each.getAddress(), port))
                    .toList();
        } catch (UnknownHostException unknown) {
            return List.of();
        }
    }

    /** The peers that a tracker at this address may name. A name becomes its address, so that it cannot change later. It blocks for names. */
    public static List<Endpoint> believed(PeerAddress tracker, List<Endpoint> peers) {
        return Stream.concat(
                        peers.stream().map(Hearsay::literal).filter(Objects::nonNull),
                        peers.stream()
                                .filter(peer -> literal(peer) == null)
                                .limit(MAX_NAMES)
                                .flatMap(peer -> resolve(peer.host(), peer.port()).stream()
                                        .limit(2)))
                .filter(tracker::mayShare)
                .map(PeerAddress::toEndpoint)
                .toList();
    }

    /**
     * A stranger's torrent chooses its trackers, and must not send requests to a router's or a local service's pages. It blocks.
     *
     * @throws MalformedException for such a page
     */
    public static void requireTracker(URI address) {
        if (!ANNOUNCE.matcher(String.valueOf(address.getPath())).matches()
                && resolve(address.getHost(), 1).stream().anyMatch(host -> !INTERNET.mayShare(host))) {
            throw new MalformedException("on a local network only a path with /announce is asked");
        }
    }
}
