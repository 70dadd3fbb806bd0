package shoal.bridge.library;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.EnumSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** A native library as a file: it lies in the jar or beside it, and can be loaded only from a file system. */
final class LibraryFile {
    private static final String FOLDER = "/native/" + NativeLibrary.platform() + "/";
    private static final Set<PosixFilePermission> OWNER =
            EnumSet.of(PosixFilePermission.OWNER_READ, PosixFilePermission.OWNER_WRITE);

    /** What takes the file to load it. */
    interface Loading<T> {
        T load(Path file);
    }

    /** A library that cannot be used here. */
    static final class AbsentException extends Exception {
        final NativeLibrary.Absent absent;

        AbsentException(String reason, String remedy) {
            super(reason);
            absent = new NativeLibrary.Absent(reason, remedy);
        }
    }

    private LibraryFile() {}

    /** Whether this build has it for this platform, and may use it. @param name such as {@code shoal} for libshoal.so */
    static boolean isInBuild(String name) {
        String library = System.mapLibraryName(name);
        return isSwitchedOn()
                && (LibraryFile.class.getResource(FOLDER + library) != null
                        || KernelFiles.besideOwnJar(library) != null);
    }

    private static @Nullable InputStream open(String library) throws IOException {
        InputStream inJar = LibraryFile.class.getResourceAsStream(FOLDER + library);
        return inJar == null && KernelFiles.besideOwnJar(library) instanceof Path file
                ? Files.newInputStream(file)
                : inJar;
    }

    private static boolean isSwitchedOn() {
        return !"false".equals(System.getProperty(NativeLibrary.SWITCH));
    }

    /** Hands over a file that is its owner's alone, and gone afterwards but on Windows: what is mapped stays mapped. */
    static <T> T load(String name, Loading<T> loading) throws AbsentException {
        if (!isSwitchedOn()) {
            throw new AbsentException("the property " + NativeLibrary.SWITCH + " is false", "Leave it out");
        }
        String library = System.mapLibraryName(name);
        try (InputStream bytes = open(library)) {
            if (bytes == null) {
                throw new AbsentException(
                        "this build has no native library for " + NativeLibrary.platform(),
                        "Build Shoal here with a C compiler, or on another machine with ./shoal kernels "
                                + NativeLibrary.platform());
            }
            // The JVM's own temporary files would have its random numbers first, and a process that has just started
            // waits for them.
            Path file = LibraryLoading.folder().resolve(Long.toHexString(System.nanoTime()) + "-" + library);
            return LibraryLoading.toItsEnd(() -> {
                OutputStream created = create(file);
                try {
                    try (OutputStream out = created) {
                        bytes.transferTo(out);
                    }
                    return loading.load(file);
                } finally {
                    if (!Windows.IS_HERE) {
                        Files.delete(file);
                    }
                }
            });
        } catch (IOException
                | IllegalStateException
                | IllegalArgumentException
                | IllegalCallerException
                | LinkageError failure) {
            throw new AbsentException(
                    "the native library can't be loaded (" + failure.getMessage() + ")",
                    "Let " + System.getProperty("java.io.tmpdir")
                            + " be writable and its files executable, or name another folder with -Djava.io.tmpdir");
        }
    }

    /** Creates a new file, so that it never loads one that another process has put there. */
    private static OutputStream create(Path file) throws IOException {
        if (Windows.IS_HERE) { // Each user has a temporary folder of their own.
            return Files.newOutputStream(file, StandardOpenOption.CREATE_NEW);
        }
        return Channels.newOutputStream(Files.newByteChannel(
                file,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(OWNER)));
    }
}
