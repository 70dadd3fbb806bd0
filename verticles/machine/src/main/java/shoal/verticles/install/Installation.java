package shoal.verticles.install;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.module.ModuleDescriptor;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.KernelFiles;
import shoal.bridge.library.NativeLibrary;
import shoal.verticles.order.Reply;
import shoal.verticles.progress.Progress;
import shoal.verticles.service.OwnProgram;

/**
 * One user's Shoal: each version in a folder of its own under {@code ~/.local/lib/shoal}, and the link {@code ~/.local/bin/shoal} to the one
 * in use. config/package/install.sh makes the same.
 */
public record Installation(Path home) {
    /** Gives the bytes of a file from an offset on, or some of them. */
    public interface Source {
        byte[] read(String path, long offset) throws IOException;
    }

    /** Builds of one version are told apart by their time. */
    public static final Comparator<Reply.Program> BY_AGE = Comparator.comparing(
                    (Reply.Program each) -> ModuleDescriptor.Version.parse(each.version()))
            .thenComparingLong(Reply.Program::built);

    public Path link() {
        return home.resolve(OwnProgram.USERS_LINK);
    }

    private Path versions() {
        return home.resolve(".local/lib/shoal");
    }

    static String jarHash(Reply.Program program) {
        return program.files().stream()
                .filter(file -> file.path().equals(ProgramFiles.JAR))
                .map(Reply.ProgramFile::sha256)
                .findFirst()
                .orElse("");
    }

    /** One jar is offered again when it has got kernels for another platform. */
    static String folderName(Reply.Program program) {
        return (program.version() + "-" + program.built() + "-"
                        + program.kernels().size())
                .replaceAll("[^\\w.-]", "_");
    }

    public static boolean isNewer(Reply.Program offered, Path jar) throws IOException {
        return BY_AGE.compare(
                                offered,
                                new Reply.Program(
                                        ProgramFiles.version(jar), ProgramFiles.built(jar), "", List.of(), List.of()))
                        > 0
                && !has(jar, jarHash(offered));
    }

    /** Whether it is that very jar, and now with the native kernels that this machine lacks. */
    public static boolean bringsKernels(Reply.Program offered, Path jar) throws IOException {
        return hasKernels(offered)
                && !KernelFiles.platforms(jar).contains(NativeLibrary.platform())
                && has(jar, jarHash(offered));
    }

    public static boolean takesKernelsAway(Reply.Program offered, Path jar) throws IOException {
        return !hasKernels(offered) && KernelFiles.platforms(jar).contains(NativeLibrary.platform());
    }

    private static boolean hasKernels(Reply.Program program) {
        return program.kernels().contains(NativeLibrary.platform());
    }

    private static boolean has(Path file, String sha256) throws IOException {
        if (!Files.isRegularFile(file)) {
            return false;
        }
        try (InputStream in = Files.newInputStream(file)) {
            return ProgramFiles.sha256(in).equals(sha256);
        }
    }

    /** Keeps a second upgrade out until it is closed. */
    public FileChannel lock() throws IOException {
        FileChannel lock = FileChannel.open(
                Files.createDirectories(versions()).resolve(".lock"),
                StandardOpenOption.CREATE,
                StandardOpenOption.WRITE);
        if (lock.tryLock() == null) {
            lock.close();
            throw new IOException("another shoal upgrade runs. Wait for it.");
        }
        return lock;
    }

    /** Fetches a program beside the one in use, which it does not touch, and returns its launcher. */
    public Path fetch(Reply.Program program, Source source, Consumer<Progress> progress) throws IOException {
        return fetch(program, ProgramFiles.ofThisProcess(), source, progress);
    }

    /** @param own lends the files that have not changed, and its runtime if the program's is for another platform */
    Path fetch(Reply.Program program, ProgramFiles own, Source source, Consumer<Progress> progress) throws IOException {
        List<Reply.ProgramFile> files = program.platform().equals(own.program().platform())
                ? program.files()
                : Stream.concat(
                                program.files().stream().filter(Reply.ProgramFile::portable),
                                own.program().files().stream()
                                        .filter(file -> file.path().startsWith("lib/runtime/")))
                        .toList();
        long total = files.stream().mapToLong(Reply.ProgramFile::size).sum();
        Path part = versions().resolve(".upgrade");
        Path folder = versions().resolve(folderName(program));
        if (Files.isSymbolicLink(link()) && Files.readSymbolicLink(link()).startsWith(folder) && Files.exists(link())) {
            return folder.resolve("bin/shoal");
        }
        try {
            deleteTree(part);
            long done = 0;
            for (Reply.ProgramFile file : files) {
                if (!ProgramFiles.PATH.matcher(file.path()).matches()) {
                    throw new IOException("the offered Shoal has a file outside of its folder. Nothing is changed.");
                }
                Path target = part.resolve(file.path());
                Files.createDirectories(Objects.requireNonNull(target.getParent()));
                Source from = own.program().files().contains(file) ? own::part : source;
                try (OutputStream out = Files.newOutputStream(target)) {
                    for (long at = 0, got = 1; at < file.size() && got > 0; at += got, done += got) {
                        byte[] bytes = from.read(file.path(), at);
                        out.write(bytes);
                        got = bytes.length;
                        progress.accept(new Progress("Shoal " + program.version(), done + got, total));
                    }
                }
                if (!has(target, file.sha256())) {
                    throw new IOException(
                            file.path() + " has arrived damaged. Nothing is changed; run shoal upgrade again.");
                }
                boolean _ = target.toFile().setExecutable(file.executable());
                // The AOT caches hold only for a jar of this time.
                Files.setLastModifiedTime(target, FileTime.from(program.built(), TimeUnit.SECONDS));
            }
            deleteTree(folder);
            return Files.move(part, folder, StandardCopyOption.ATOMIC_MOVE).resolve("bin/shoal");
        } finally {
            deleteTree(part);
        }
    }

    /** The launcher then takes the system's Java. */
    public static void dropRuntime(Path launcher) throws IOException {
        try (DirectoryStream<Path> all =
                Files.newDirectoryStream(launcher.resolveSibling("../lib"), "{runtime,*.aot,*.args}")) {
            for (Path each : all) {
                deleteTree(each);
            }
        }
    }

    /** Points the link at a launcher, or removes it, and returns where it pointed before. */
    public @Nullable Path use(@Nullable Path launcher) throws IOException {
        Path before = Files.isSymbolicLink(link()) ? Files.readSymbolicLink(link()) : null;
        if (before == null && Files.exists(link())) {
            throw new IOException(link() + " is a file of yours. Move it away, and run shoal upgrade again.");
        }
        Path next = Files.createDirectories(Objects.requireNonNull(link().getParent()))
                .resolve(".shoal-next");
        Files.deleteIfExists(launcher == null ? link() : next);
        if (launcher != null) {
            Files.move(Files.createSymbolicLink(next, launcher), link(), StandardCopyOption.ATOMIC_MOVE);
        }
        return before;
    }

    /** Deletes the versions that hold none of these files. */
    public void keepOnly(Path... kept) throws IOException {
        try (DirectoryStream<Path> all = Files.newDirectoryStream(versions(), "[0-9]*")) {
            for (Path folder : all) {
                Path real = folder.toRealPath();
                if (Stream.of(kept).noneMatch(file -> file.startsWith(folder) || file.startsWith(real))) {
                    deleteTree(folder);
                }
            }
        }
    }

    private static void deleteTree(Path folder) throws IOException {
        if (Files.exists(folder)) {
            try (Stream<Path> all = Files.walk(folder)) {
                for (Path each : all.toList().reversed()) {
                    Files.delete(each);
                }
            }
        }
    }
}
