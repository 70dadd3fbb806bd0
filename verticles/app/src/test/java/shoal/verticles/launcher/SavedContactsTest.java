package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Role;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.ShippedProfile;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.service.PidFile;

/** A rendezvous and two nodes in this process. The rendezvous ends, and one node starts again on another port. */
@Timeout(180)
class SavedContactsTest {
    private static final String CLUSTER = "saved-contacts";

    @TempDir
    Path directory;

    private final List<Machine> all = new ArrayList<>();

    private record Started(Machine process, Endpoint address) {}

    @AfterEach
    void close() {
        LocalSwarm.closeTogether(all);
    }

    @Test
    void aNodeComesBackWithoutABootstrap() throws Exception {
        comesBack("cluster.eventBus=false", false);
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aNodeComesBackToTheClusteredBusWhileItsBootstrapIsDead() throws Exception {
        comesBack("cluster.eventBus=true", true);
    }

    private void comesBack(String bus, boolean namesBootstrap) throws Exception {
        Started rendezvous = start(Role.RENDEZVOUS, "rendezvous", bus);
        String bootstrap = "bootstrap=" + rendezvous.address();
        Started staying = start(Role.NODE, "staying", bus, bootstrap);
        Started leaving = start(Role.NODE, "leaving", bus, bootstrap);
        await(() -> hasSaved("leaving", staying.address()));
        leaving.process().close();
        rendezvous.process().close();

        Started again = start(Role.NODE, "leaving", bus, namesBootstrap ? bootstrap : "bootstrap=");
        await(() -> hasSaved("staying", again.address()));

        Exception stranger = assertThrows(
                Exception.class,
                () -> process(Role.NODE, "stranger", bus, "bootstrap=").start());
        assertTrue(stranger.getMessage().contains("needs an address to know first"), stranger::toString);
    }

    private boolean hasSaved(String store, Endpoint address) {
        return SavedRoutingTable.read(directory.resolve(store), CLUSTER, List.of()).contacts().stream()
                .anyMatch(contact -> contact.endpoints().contains(address));
    }

    private static void await(BooleanSupplier condition) throws Exception {
        var met = new CompletableFuture<Boolean>();
        try (var timer = Executors.newSingleThreadScheduledExecutor()) {
            timer.scheduleWithFixedDelay(
                    () -> {
                        if (condition.getAsBoolean()) {
                            met.complete(true);
                        }
                    },
                    0,
                    50,
                    TimeUnit.MILLISECONDS);
            assertEquals(true, met.get(60, TimeUnit.SECONDS));
        }
    }

    private Machine process(Role role, String store, String... keys) throws Exception {
        var reader = new ProfileReader()
                .file(ShippedProfile.write(role.text(), directory))
                .storeDirectory(directory.resolve(store))
                .set("quic.port=0")
                .set("cluster.name=" + CLUSTER)
                .set("cluster.port=16701") // The end-to-end tests run beside this one, from 5701 on.
                .set("cluster.drainSeconds=0")
                .set("compute.device=cpu")
                .set("compute.threads=1");
        Stream.of(keys).forEach(reader::set);
        return new Machine(Environment.ofProcess(), reader.read(), new RoleMembership(role, null), "test");
    }

    private Started start(Role role, String store, String... keys) throws Exception {
        Machine process = process(role, store, keys);
        all.add(process);
        process.start();
        return new Started(
                process, PidFile.read(directory.resolve(store)).orElseThrow().quic());
    }
}
