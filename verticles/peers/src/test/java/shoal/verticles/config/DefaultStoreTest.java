package shoal.verticles.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DefaultStoreTest {
    @TempDir
    private Path workingDirectory;

    @ParameterizedTest
    @CsvSource({
        // installed, models_cache exists, SHOAL_STORE, the default store, the built-in coordinator's store
        "false, false, '',  models_cache,     models_cache/coordinator",
        "false, false, ~/s, /home/ann/s,      models_cache/coordinator",
        "true,  false, '',  /home/ann/.shoal, /home/ann/.shoal/coordinator",
        "true,  true,  '',  models_cache,     models_cache/coordinator",
        "true,  true,  ~/s, /home/ann/s,      /home/ann/s/coordinator"
    })
    void onlyAnInstalledShoalLeavesTheWorkingDirectory(
            boolean installed, boolean exists, String variable, Path root, Path coordinator) throws IOException {
        if (exists) {
            Files.createDirectory(workingDirectory.resolve("models_cache"));
        }
        DefaultStore store = store(installed, variable);
        assertSamePlace(root, store.root());
        assertSamePlace(coordinator.resolveSibling("up"), store.ofCommand("up"));
        assertSamePlace(
                coordinator,
                reader(store).file(Path.of("coordinator")).read().store().directoryPath());
        assertSamePlace(coordinator.getParent(), reader(store).read().store().directoryPath());
    }

    @Test
    void aSwarmIsFoundFromAnyFolderAndStaysWhereItLies(@TempDir Path home) throws IOException {
        Map<String, String> environment = Map.of("HOME", home.toString());
        var checkout = new DefaultStore(environment, false, workingDirectory);
        var elsewhere = new DefaultStore(environment, false, home.resolve("Downloads"));
        Path earlier = Files.createDirectories(workingDirectory.resolve("models_cache/shards"))
                .getParent();
        assertEquals(home.resolve(".shoal"), checkout.machineRoot());

        Files.createDirectory(earlier.resolve("join"));
        checkout.rememberMachineRoot();

        assertEquals(earlier, checkout.machineRoot());
        assertEquals(earlier, elsewhere.machineRoot());
        Files.delete(earlier.resolve("join"));
        assertEquals(home.resolve(".shoal"), elsewhere.machineRoot());
    }

    @Test
    void otherPathsMeanWhatTheySay() {
        for (String path : new String[] {"./models_cache", "models_cache2", "/models_cache", "a/models_cache"}) {
            ProfileReader reader = reader(store(true, "")).set("store.directory=" + path);
            assertEquals(path, reader.read().store().directory());
        }
        ProfileReader named = reader(store(true, "")).storeDirectory(Path.of("models_cache"));
        assertEquals("models_cache", named.read().store().directory());
    }

    @Test
    void eachRoleHasABuiltInProfile() {
        for (String role : ShippedProfile.NAMES) {
            assertEquals(role, new ProfileReader().file(Path.of(role)).read().role());
        }
        var unknown = assertThrows(ProfileException.class, () -> new ProfileReader().file(Path.of("nod")));
        assertTrue(unknown.getMessage().endsWith("node, coordinator, rendezvous, tracker."), unknown.getMessage());
    }

    private DefaultStore store(boolean installed, String variable) {
        return new DefaultStore(Map.of("HOME", "/home/ann", "SHOAL_STORE", variable), installed, workingDirectory);
    }

    private static ProfileReader reader(DefaultStore store) {
        return new ProfileReader(Home.of(store.variables()), store, _ -> {});
    }

    private void assertSamePlace(Path expected, Path found) {
        assertEquals(workingDirectory.resolve(expected), workingDirectory.resolve(found));
    }
}
