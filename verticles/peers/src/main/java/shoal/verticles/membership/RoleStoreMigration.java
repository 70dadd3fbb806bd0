package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Migrates the store of a machine that had a key and a store for each role, as at 4afac4a9. The node's store stays as the machine's. Every
 * step may be repeated, so a crash loses nothing.
 */
public final class RoleStoreMigration {
    /** What a coordinator has found out, and what was pushed to a rendezvous or pinned there. */
    private static final List<String> OF_COORDINATOR = List.of("liars", "gatekeeper");

    private static final List<String> OF_RENDEZVOUS = List.of("shards", "pins");

    private RoleStoreMigration() {}

    /** Also moves the swarm's records into their folder. Call it while nothing runs in the store. */
    public static void migrate(Path store) throws IOException {
        if (!Files.isDirectory(store)) {
            return;
        }
        new SwarmStore(store).migrate();
        List<Path> roles;
        try (Stream<Path> all = Files.list(store)) {
            roles = all.filter(each -> String.valueOf(each.getFileName()).matches("rendezvous|coordinator\\d+"))
                    .filter(each -> Files.isDirectory(each.resolve("known"), LinkOption.NOFOLLOW_LINKS)
                            || Files.exists(each.resolve("identity.pem")))
                    .toList();
        }
        if (roles.isEmpty() || LocalSwarmRecords.open(store).isEmpty()) {
            return;
        }
        new SwarmStore(store).takeOwnersKey();
        for (Path role : roles) {
            boolean isWhole = true;
            for (String folder : role.endsWith("rendezvous") ? OF_RENDEZVOUS : OF_COORDINATOR) {
                isWhole &= moveFiles(
                        role.resolve(folder), LocalSwarmRecords.files(store).resolve(folder));
            }
            if (isWhole || !role.endsWith("rendezvous")) {
                delete(role);
            }
        }
    }

    /** Returns false if a file stays, because another has its name. */
    private static boolean moveFiles(Path from, Path to) throws IOException {
        if (!Files.isDirectory(from)) {
            return true;
        }
        boolean all = true;
        try (Stream<Path> files = Files.list(from)) {
            for (Path file : files.toList()) {
                Path target = Files.createDirectories(to).resolve(String.valueOf(file.getFileName()));
                if (!Files.exists(target)) {
                    Files.move(file, target);
                } else {
                    all &= Files.mismatch(file, target) < 0;
                }
            }
        }
        return all;
    }

    /** The rest is the role's key, its contacts, and copies of what the machine has or fetches again. */
    private static void delete(Path role) throws IOException {
        try (Stream<Path> all = Files.walk(role)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(each);
            }
        }
    }
}
