package shoal.bridge.library;

import static java.nio.file.attribute.AclEntryPermission.APPEND_DATA;
import static java.nio.file.attribute.AclEntryPermission.DELETE;
import static java.nio.file.attribute.AclEntryPermission.DELETE_CHILD;
import static java.nio.file.attribute.AclEntryPermission.WRITE_ACL;
import static java.nio.file.attribute.AclEntryPermission.WRITE_DATA;
import static java.nio.file.attribute.AclEntryPermission.WRITE_OWNER;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.AclFileAttributeView;
import java.nio.file.attribute.UserPrincipal;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Judges a file's owner and access list for {@link ForeignWriters}. */
final class WindowsRights {
    private static final Set<AclEntryPermission> REPLACING = Set.of(DELETE, DELETE_CHILD, WRITE_ACL, WRITE_OWNER);
    private static final Set<AclEntryPermission> WRITING = Set.of(WRITE_DATA, APPEND_DATA);

    /** An app's sandbox is no account: its right counts only for a user who has that right too. */
    private static final String SANDBOX = "S-1-15-";

    private WindowsRights() {}

    static @Nullable String fault(Path place, ForeignWriters.Part part) throws IOException {
        // The system's accounts have other names in each language. They are those that can change the system itself.
        AclFileAttributeView system = rights(Windows.systemFolder());
        var trusted =
                new HashSet<>(writers(system.getAcl(), ForeignWriters.Part.CODE).toList());
        trusted.add(system.getOwner());
        String domain = System.getenv("USERDOMAIN");
        try {
            trusted.add(place.getFileSystem()
                    .getUserPrincipalLookupService()
                    .lookupPrincipalByName((domain == null ? "" : domain + "\\") + System.getProperty("user.name")));
        } catch (IOException domainOutOfReach) {
            trusted.add(Files.getOwner(Path.of(System.getProperty("user.home"), "AppData")));
        }

        AclFileAttributeView own = rights(place);
        return fault(own.getOwner(), own.getAcl(), part, trusted);
    }

    /** @param list empty where the file system keeps none, which lets everybody write */
    static @Nullable String fault(
            UserPrincipal owner, List<AclEntry> list, ForeignWriters.Part part, Set<UserPrincipal> trusted) {
        if (!trusted.contains(owner)) {
            return "belongs to the account " + owner.getName();
        }
        return list.isEmpty()
                ? "can be written by every account"
                : writers(list, part)
                        .filter(writer ->
                                !trusted.contains(writer) && !writer.getName().startsWith(SANDBOX))
                        .findFirst()
                        .map(writer -> "can be written by " + writer.getName())
                        .orElse(null);
    }

    private static Stream<UserPrincipal> writers(List<AclEntry> list, ForeignWriters.Part part) {
        return list.stream()
                .filter(entry ->
                        entry.type() == AclEntryType.ALLOW && !entry.flags().contains(AclEntryFlag.INHERIT_ONLY))
                .filter(entry -> !Collections.disjoint(entry.permissions(), REPLACING)
                        || (part == ForeignWriters.Part.CODE && !Collections.disjoint(entry.permissions(), WRITING)))
                .map(AclEntry::principal);
    }

    private static AclFileAttributeView rights(Path place) {
        return Files.getFileAttributeView(place, AclFileAttributeView.class);
    }
}
