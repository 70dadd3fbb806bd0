package shoal.verticles.machine;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.config.Profile;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.OwnAddresses;

/** Follows this machine's address in its local network, on a thread of its own. Java hears of no change, so it looks at intervals. */
final class AddressWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AddressWatch.class);
    private static final Duration INTERVAL = Duration.ofSeconds(3);

    /** What depends on the address. It may block. */
    interface Listener {
        /** @param isNew whether the address is another than at the last look, or at the start */
        void look(InetAddress own, boolean isNew) throws IOException;
    }

    private final Profile profile;
    private final Listener listener;
    private final Semaphore wakes = new Semaphore(0);
    private volatile boolean isClosed;
    private String last;

    /** Make it before any role tells its address. */
    AddressWatch(MachineSettings settings, Listener listener) throws IOException {
        profile = settings.profile();
        this.listener = listener;
        last = new OwnAddresses(profile).local();
    }

    void start() {
        if (!profile.quic().isLoopback()) {
            Thread.ofPlatform().daemon().name("address watch").start(this::watch);
        }
    }

    private void watch() {
        try {
            while (!isClosed) {
                look();
                boolean _ = wakes.tryAcquire(INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** A machine without a network keeps its last address, since it most likely gets that back. */
    private void look() {
        try {
            String now = new OwnAddresses(profile).local();
            InetAddress own = InetAddress.getByName(now);
            if (!own.isLoopbackAddress()) {
                listener.look(own, !now.equals(last));
                last = now;
            }
        } catch (IOException | RuntimeException failure) {
            LOG.debug("the machine's address was not followed, and is tried again: {}", failure.toString());
        }
    }

    @Override
    public void close() {
        isClosed = true;
        wakes.release();
    }
}
