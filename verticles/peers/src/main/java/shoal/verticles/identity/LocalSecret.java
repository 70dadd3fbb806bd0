package shoal.verticles.identity;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.UserPrincipal;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.config.Home;

/**
 * What the processes of one user on one machine share, and prove to each other in a swarm with invitations. A loopback address cannot
 * serve for that: other accounts have it too, and so has every peer behind a forwarder.
 *
 * <p>It is a {@link ClusterSecret} in a file, so a role proves it when {@code cluster.secretFile} names that file. The file
 * lies in the user's home, since processes share neither a store nor a working directory; failing that, in the temporary directory.
 */
public final class LocalSecret {
    private static final Logger LOG = LoggerFactory.getLogger(LocalSecret.class);
    private static final String IN_HOME = ".shoal/local.secret";
    private static final int SIZE_BYTES = 32;
    private static final LocalSecret OF_USER = new LocalSecret(home(), Path.of(System.getProperty("java.io.tmpdir")));

    private final List<Place> places = new ArrayList<>();
    private volatile @Nullable ClusterSecret secret;
    private volatile @Nullable Place source;

    /** @param isShared whether other users can make files in its directory */
    private record Place(Path file, boolean isShared) {}

    public LocalSecret(Home home, Path temporary) {
        if (home.directory() != null) {
            places.add(new Place(home.directory().resolve(IN_HOME), false));
        }
        places.add(new Place(temporary.resolve(sharedName(accountName())), true));
    }

    public static LocalSecret ofUser() {
        return OF_USER;
    }

    /** A home whose name the locale cannot encode must not keep a process from using QUIC. */
    private static Home home() {
        try {
            return Home.of(System.getenv());
        } catch (InvalidPathException unnameable) {
            return new Home(null);
        }
    }

    /** The JDK reports "?" for a user id that has no account. */
    private static String accountName() {
        return System.getProperty("user.name", "").replaceAll("[^\\w.-]", "_");
    }

    private static String sharedName(String account) {
        return "shoal-" + account + ".secret";
    }

    /** What {@link #find} or {@link #findOrMake} has given. It never blocks. */
    public @Nullable ClusterSecret known() {
        return secret;
    }

    /** Null while it is not known, or is kept nowhere. */
    public @Nullable Path file() {
        Place place = source;
        return place == null ? null : place.file();
    }

    /** The file as its user would write it in a shell. Strangers read this too, so it does not name the account. */
    public @Nullable String fileInShell() {
        Place place = source;
        if (place == null) {
            return null;
        }
        return place.isShared() ? "${TMPDIR:-/tmp}/" + sharedName("$USER") : "$HOME/" + IN_HOME;
    }

    /** Reads the secret, and writes nothing. Null if no swarm of this user has made one. It blocks. */
    public synchronized @Nullable ClusterSecret find() {
        for (Place place : places) {
            if (secret == null && Files.exists(place.file())) {
                try {
                    take(place);
                } catch (IOException unusable) {
                    LOG.debug("{}", unusable.getMessage());
                }
            }
        }
        return secret;
    }

    /** Reads the secret, or makes it. Where no file can hold it, it serves the roles of this process alone. It blocks. */
    public synchronized ClusterSecret findOrMake() {
        ClusterSecret known = secret;
        if (known != null) {
            return known;
        }
        for (Place place : places) {
            try {
                if (Files.exists(place.file()) || make(place.file())) {
                    return take(place);
                }
            } catch (IOException unusable) {
                LOG.warn("{}", unusable.getMessage());
            }
        }
        LOG.warn(
                "no file can hold this user's local secret, so the swarm admits no other process of this machine. Set HOME to a directory that can be written.");
        ClusterSecret unkept = ClusterSecret.of(random().getBytes(StandardCharsets.US_ASCII));
        secret = unkept;
        return unkept;
    }

    private ClusterSecret take(Place place) throws IOException {
        Path file = place.file();
        if (Identity.supportsPosix(file)) {
            var found = Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
            if (!found.isRegularFile()
                    || !Identity.OWNER_ONLY.containsAll(found.permissions())
                    || place.isShared() && !found.owner().equals(ownerOfNewFiles(file))) {
                throw new IOException(
                        file + " is not used, because others may know it. Remove it to get a new local secret.");
            }
        }
        ClusterSecret read;
        try {
            read = ClusterSecret.read(file);
        } catch (IOException damaged) {
            throw new IOException(file + " cannot be read as a secret. Remove it to get a new one.", damaged);
        }
        source = place;
        secret = read;
        return read;
    }

    /** Root can read a file that another user has planted, and the JDK tells a process's user id in no other way. */
    private static UserPrincipal ownerOfNewFiles(Path beside) throws IOException {
        Path probe = Files.createTempFile(beside.getParent(), "shoal", ".tmp");
        try {
            return Files.getOwner(probe);
        } finally {
            Files.delete(probe);
        }
    }

    /** False if the place cannot be written. */
    private static boolean make(Path file) {
        try {
            Path directory = Objects.requireNonNull(file.toAbsolutePath().getParent());
            if (!Files.isDirectory(directory)) {
                try {
                    Files.createDirectory(directory); // A home that is missing is not ours to make.
                } catch (FileAlreadyExistsException somebodyWasFaster) {
                    LOG.debug("{} has just been made", directory);
                }
            }
            Identity.writeOwnerOnly(file, random() + "\n");
            return true;
        } catch (IOException failure) {
            LOG.debug("{} was not written: {}", file, failure.toString());
            return Files.exists(file); // Another process may have been faster.
        }
    }

    private static String random() {
        var bytes = new byte[SIZE_BYTES];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }
}
