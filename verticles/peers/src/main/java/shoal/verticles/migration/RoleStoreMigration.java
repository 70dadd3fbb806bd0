package shoal.verticles.migration;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.verticles.identity.Identity;

/**
 * Migrates the store of a machine that had a key and a store for each role, as at 4afac4a9. The node's store stays as the machine's. Every
 * step may be repeated, so a crash loses nothing.
 */
public final class RoleStoreMigration {
    /** What a coordinator has found out, and what was pushed to a rendezvous or pinned there. */
    private static final List<String> OF_COORDINATOR = List.of("liars", "gatekeeper");

    private static final List<String> OF_RENDEZVOUS = List.of("shards", "pins");

    private RoleStoreMigration() {}

    /** The key that the owner's machine was known by. */
    public static Path rendezvousKey(Path store) {
        return store.resolve("rendezvous").resolve("identity.pem");
    }

    /** The stores of other roles that lie beside the node's. */
    public static List<Path> rolesIn(Path store) throws IOException {
        try (Stream<Path> all = Files.list(store)) {
            return all.filter(each -> String.valueOf(each.getFileName()).matches("rendezvous|coordinator\\d+"))
                    .filter(each -> Files.isDirectory(each.resolve("known"), LinkOption.NOFOLLOW_LINKS)
                            || Files.exists(each.resolve("identity.pem")))
                    .toList();
        }
    }

    /** Signs the swarm's records anew, so that they name the machine by this key. */
    public interface Signer {
        void signAs(Identity key) throws IOException;
    }

    /**
     * Gives an owner's machine the key of its rendezvous, which members and invitations know. The store opens after each of the two steps.
     *
     * @param records the swarm's file
     */
    public static void takeOwnersKey(Path store, Path node, Path records, NodeId owner, Signer signer)
            throws IOException {
        Path file = rendezvousKey(store);
        Identity key = Files.exists(file) ? Identity.loadOrCreate(file) : null;
        if (key == null || !key.nodeId().equals(owner)) {
            throw new IOException(file + " is not the key of the swarm's owner. Restore it, or delete " + records
                    + " and start the swarm anew.");
        }
        signer.signAs(key);
        Files.move(file, node.resolve("identity.pem"), StandardCopyOption.ATOMIC_MOVE);
    }

    /** Call it while nothing runs in the store, and once the machine has taken the {@link #rendezvousKey}. */
    public static void mergeInto(Path node, List<Path> roles) throws IOException {
        for (Path role : roles) {
            boolean isWhole = true;
            for (String folder : role.endsWith("rendezvous") ? OF_RENDEZVOUS : OF_COORDINATOR) {
                isWhole &= moveFiles(role.resolve(folder), node.resolve(folder));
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
