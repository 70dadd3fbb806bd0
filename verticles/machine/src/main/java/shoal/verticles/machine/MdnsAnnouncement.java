package shoal.verticles.machine;

import java.io.Closeable;
import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.Frame;
import shoal.core.member.InvitationCode;
import shoal.verticles.environment.Environment;
import shoal.verticles.lan.NearbySwarms;
import shoal.verticles.membership.LocalSwarmRecords;

/** This machine's entry in mDNS, which ends with the process. */
final class MdnsAnnouncement {
    private static final Logger LOG = LoggerFactory.getLogger(MdnsAnnouncement.class);

    private final AtomicReference<@Nullable Closeable> entry = new AtomicReference<>();

    MdnsAnnouncement(Environment environment) {
        environment.lifetime().atExit("mDNS goodbye", () -> close(entry.get()));
    }

    /** Replaces the one before. It blocks. */
    void begin(InetAddress own, LocalSwarmRecords book, int port) {
        end();
        if (own instanceof Inet4Address) {
            try {
                entry.set(NearbySwarms.announce(
                        own,
                        book.roster().charter().name(),
                        Frame.copy(InvitationCode.prefixOf(book.machine())),
                        port));
            } catch (IOException noMulticast) {
                LOG.warn("the machines of this network will not find this one by mDNS: {}", noMulticast.getMessage());
            }
        }
    }

    void end() {
        if (entry.getAndSet(null) instanceof Closeable before) {
            Thread.ofPlatform().daemon().name("mDNS goodbye").start(() -> close(before));
        }
    }

    private static void close(@Nullable Closeable announced) {
        try {
            if (announced != null) {
                announced.close();
            }
        } catch (IOException failure) {
            LOG.debug("no goodbye was said: {}", failure.getMessage());
        }
    }
}
