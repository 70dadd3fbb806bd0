package shoal.bridge.library;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Judges a file's owner and mode for {@link ForeignWriters}. Names are looked up only where numbers do not decide, since that may ask a server. */
final class UnixRights {
    /** In a folder with this bit, such as /tmp, nobody can replace another's entry. So it may lie above a library's own folder. */
    private static final int STICKY = 1 << 9;

    private static final int GROUP_WRITES = 1 << 4;
    private static final int ALL_WRITE = 1 << 1;

    private static final Path GROUPS = Path.of("/etc/group");
    private static final Path LINUX_SELF = Path.of("/proc/self");

    private UnixRights() {}

    static @Nullable String fault(Path place, ForeignWriters.Part part) throws IOException {
        Map<String, Object> numbers = Files.readAttributes(place, "unix:uid,gid,mode");
        int mode = (int) Objects.requireNonNull(numbers.get("mode"));
        String user = System.getProperty("user.name");

        // A container's user may have no name.
        Object uid = Objects.requireNonNull(numbers.get("uid"));
        if (!uid.equals(0) && !(Files.exists(LINUX_SELF) && uid.equals(Files.getAttribute(LINUX_SELF, "unix:uid")))) {
            String owner = Files.getOwner(place).getName();
            if (!owner.equals(user)) {
                return "belongs to the account " + owner;
            }
        }
        if (part == ForeignWriters.Part.ABOVE && (mode & STICKY) != 0) {
            return null;
        }
        if ((mode & ALL_WRITE) != 0) {
            return "can be written by every account";
        }
        if ((mode & GROUP_WRITES) == 0 || Objects.equals(numbers.get("gid"), 0)) {
            return null;
        }
        String group =
                Files.readAttributes(place, PosixFileAttributes.class).group().getName();
        List<String> groups =
                Files.isReadable(GROUPS) ? Files.readAllLines(GROUPS, StandardCharsets.ISO_8859_1) : List.of();
        return isTrusted(group, user, NativeLibrary.platform(), groups) ? null : "can be written by the group " + group;
    }

    /**
     * A Mac's administrators, whom Homebrew lets write, can become root anyway. Many Linux systems give each user a group of the same name.
     *
     * @param groups the lines of /etc/group
     */
    static boolean isTrusted(String group, String user, String platform, List<String> groups) {
        if (platform.startsWith("macos")) {
            return group.equals("admin");
        }
        return group.equals(user)
                && groups.stream()
                        .filter(line -> line.startsWith(group + ":"))
                        .flatMap(line -> Stream.of(
                                line.substring(line.lastIndexOf(':') + 1).split(",", -1)))
                        .allMatch(List.of("", user, "root")::contains);
    }
}
