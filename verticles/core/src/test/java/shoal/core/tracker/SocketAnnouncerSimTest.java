package shoal.core.tracker;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.SeedSource;
import shoal.codec.base.Throttle;

/** A seeder of 300 files meets a tracker that dies, hangs and comes back. The tracker checks each message as a strict one would. */
@Tag("network-seeds")
class SocketAnnouncerSimTest {
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);
    private static final long INTERVAL = 120 * SECOND;
    private static final long MIN_INTERVAL = 15 * SECOND;
    private static final int FILES = 300;

    private enum Health {
        UP,
        DEAD,
        HANGS
    }

    private final SocketAnnouncer<Integer> machine = new SocketAnnouncer<>();
    private final Throttle<String> rateLimit = new Throttle<>(45, 220);
    private final Map<Integer, Long> announcedAt = new HashMap<>();
    private final Set<Integer> shared = new HashSet<>();
    private Health health = Health.UP;
    private boolean isOpen;
    private int attempts;
    private long now;

    @ParameterizedTest
    @SeedSource(5)
    void theTrackerKnowsAllFilesAgainAfterEachFault(long seed) {
        RandomGenerator random = new SplittableRandom(seed);
        for (int file = 0; file < FILES; file++) {
            shared.add(file);
            feed(new SocketAnnouncer.Add<>(file));
        }
        for (int round = 0; round < 6; round++) {
            for (int i = 0; i < 50; i++) {
                int file = random.nextInt(FILES);
                if (random.nextInt(4) > 0) {
                    feed(new SocketAnnouncer.FindMore<>(file));
                } else {
                    feed(
                            shared.add(file) || !shared.remove(file)
                                    ? new SocketAnnouncer.Add<>(file)
                                    : new SocketAnnouncer.Remove<>(file));
                }
                pass(random.nextLong(5 * SECOND));
            }
            pass(FILES * SocketAnnouncer.SPACING + SocketAnnouncer.LONGEST_PAUSE);
            assertEquals(shared, announcedAt.keySet());
            assertTrue(announcedAt.values().stream()
                    .allMatch(at -> now - at <= INTERVAL + FILES * SocketAnnouncer.SPACING));

            health = random.nextBoolean() ? Health.DEAD : Health.HANGS;
            attempts = 0;
            if (health == Health.DEAD) {
                drop();
                feed(new SocketAnnouncer.Closed<>());
            }
            pass(2 * SocketAnnouncer.PING + SECOND);
            assertFalse(isOpen, "a silent socket is given up");
            pass(600 * SECOND);
            assertTrue(attempts >= 10 && attempts <= 17, attempts + " attempts in ten minutes");
            health = Health.UP;
        }
        pass(2 * SocketAnnouncer.LONGEST_PAUSE);
        shared.forEach(file -> feed(new SocketAnnouncer.Remove<>(file)));
        assertFalse(isOpen);
        assertEquals(Long.MAX_VALUE, machine.deadlineNanos());
    }

    private void pass(long nanos) {
        long end = now + nanos;
        while (machine.deadlineNanos() <= end) {
            now = Math.max(now, machine.deadlineNanos());
            feed(new SocketAnnouncer.Tick<>());
        }
        now = end;
    }

    private void drop() {
        isOpen = false;
        announcedAt.clear();
    }

    private void feed(SocketAnnouncer.Input<Integer> first) {
        var inputs = new ArrayDeque<SocketAnnouncer.Input<Integer>>();
        inputs.add(first);
        while (!inputs.isEmpty()) {
            for (var effect : machine.handle(inputs.remove(), now)) {
                switch (effect) {
                    case SocketAnnouncer.Connect<Integer> _ -> {
                        assertFalse(isOpen, "one socket is enough");
                        attempts++;
                        isOpen = health == Health.UP;
                        inputs.add(isOpen ? new SocketAnnouncer.Opened<>() : new SocketAnnouncer.Closed<>());
                    }
                    case SocketAnnouncer.Disconnect<Integer> _ -> drop();
                    case SocketAnnouncer.Ping<Integer> _ -> {
                        if (health == Health.UP) {
                            inputs.add(new SocketAnnouncer.Pong<>());
                        }
                    }
                    case SocketAnnouncer.Announce(Integer file, AnnounceEvent event) -> {
                        announced(file, event);
                        if (health == Health.UP) {
                            inputs.add(new SocketAnnouncer.Replied<>(file, INTERVAL, MIN_INTERVAL));
                        }
                    }
                }
            }
        }
    }

    private void announced(int file, AnnounceEvent event) {
        assertTrue(isOpen);
        Long before = event == AnnounceEvent.STOPPED ? announcedAt.remove(file) : announcedAt.put(file, now);
        assertEquals(before == null, event == AnnounceEvent.STARTED, "file " + file + " says " + event);
        if (event != AnnounceEvent.STOPPED) {
            assertTrue(rateLimit.allows("seeder", now), "it announces too fast");
            assertTrue(before == null || now - before >= MIN_INTERVAL, "it keeps to the least interval");
        }
    }
}
