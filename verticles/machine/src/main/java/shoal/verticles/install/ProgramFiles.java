package shoal.verticles.install;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.KernelFiles;
import shoal.verticles.order.Reply;
import shoal.verticles.service.OwnProgram;

/** The running Shoal in the layout of a package, whether it runs from one or from a clone. It blocks. */
public final class ProgramFiles {
    static final String JAR = "lib/shoal.jar";

    /** A line of the installer, and a place below its folder. */
    static final Pattern PATH = Pattern.compile("(bin|lib)(/\\w[\\w.+-]*)+");

    /** Of a JDK, only these run programs. Its own class archives are not used beside Shoal's. */
    private static final Pattern OF_RUNTIME =
            Pattern.compile("bin/java|release|(conf|legal/java.base|lib)/.*(?<!src\\.zip|ct\\.sym|\\.jsa)");

    private static final Map<String, String> SCRIPTS = Map.of("bin/shoal", "launcher.sh", "lib/start.sh", "start.sh");

    /** Its base64 fits into an order's reply. */
    private static final int PART_BYTES = 512 << 10;

    private final SortedMap<String, Path> files = new TreeMap<>();
    private final List<String> kernelsBeside;
    private final Reply.Program program;

    ProgramFiles(Path jar, Path runtime) throws IOException {
        try (DirectoryStream<Path> beside = Files.newDirectoryStream(jar.resolveSibling("."), "shoal*.{aot,args}")) {
            for (Path file : beside) {
                if (built(file) == built(jar)) {
                    files.put("lib/" + file.getFileName(), file);
                }
            }
        }
        try (Stream<Path> all = Files.walk(runtime, FileVisitOption.FOLLOW_LINKS)) {
            all.filter(file -> Files.isRegularFile(file)
                            && Files.isReadable(file)
                            && OF_RUNTIME
                                    .matcher(runtime.relativize(file).toString())
                                    .matches())
                    .forEach(file -> files.put("lib/runtime/" + runtime.relativize(file), file));
        }
        kernelsBeside = KernelFiles.beside(jar);
        kernelsBeside.forEach(file -> files.put("lib/" + file, jar.resolveSibling(file)));
        files.put(JAR, jar);
        files.keySet().removeIf(PATH.asMatchPredicate().negate());
        var listed = new ArrayList<Reply.ProgramFile>();
        for (String path : Stream.concat(SCRIPTS.keySet().stream().sorted(), files.keySet().stream())
                .toList()) {
            Path file = files.get(path);
            try (InputStream in = open(path)) {
                listed.add(new Reply.ProgramFile(
                        path,
                        file == null ? part(path, 0).length : Files.size(file),
                        sha256(in),
                        file == null || Files.isExecutable(file),
                        file == null || path.equals(JAR) || kernelsBeside.contains(path.substring("lib/".length()))));
            }
        }
        program = new Reply.Program(version(jar), built(jar), platform(), listed, KernelFiles.platforms(jar));
    }

    static ProgramFiles ofThisProcess() throws IOException {
        return new ProgramFiles(ownJar(), Path.of(System.getProperty("java.home")));
    }

    public static Path ownJar() throws IOException {
        return OwnProgram.jar()
                .orElseThrow(() -> new IOException("this Shoal does not run from shoal.jar. Start it with ./shoal."));
    }

    static long built(Path file) throws IOException {
        return Files.getLastModifiedTime(file).to(TimeUnit.SECONDS);
    }

    static String version(Path jar) throws IOException {
        try (var file = new JarFile(jar.toFile())) {
            return String.valueOf(file.getManifest().getMainAttributes().getValue("Implementation-Version"));
        }
    }

    static String platform() {
        boolean isMac = System.getProperty("os.name").startsWith("Mac");
        String processor = System.getProperty("os.arch").replace("amd64", "x86_64");
        return isMac
                ? "Darwin " + processor.replace("aarch64", "arm64")
                : System.getProperty("os.name") + " " + processor;
    }

    static String sha256(InputStream in) throws IOException {
        try {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            in.transferTo(new DigestOutputStream(OutputStream.nullOutputStream(), digest));
            return HexFormat.of().formatHex(digest.digest());
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    /** A clone that Git for Windows has made without the project's attributes has CRLF. */
    static String script(String name) throws IOException {
        try (InputStream in = Objects.requireNonNull(ProgramFiles.class.getResourceAsStream("/package/" + name))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8).replace("\r", "");
        }
    }

    Reply.Program program() {
        return program;
    }

    /** A clone's jar is built anew while it runs, and gets further kernels. */
    boolean isCurrent() throws IOException {
        Path jar = Objects.requireNonNull(files.get(JAR));
        return built(jar) == program.built() && KernelFiles.beside(jar).equals(kernelsBeside);
    }

    /** Null for a script, and for a path that is not the program's. */
    @Nullable Path onDisk(String path) {
        return files.get(path);
    }

    private InputStream open(String path) throws IOException {
        if (SCRIPTS.get(path) instanceof String name) {
            return new ByteArrayInputStream(script(name).getBytes(StandardCharsets.UTF_8));
        }
        if (files.get(path) instanceof Path file) {
            return Files.newInputStream(file);
        }
        throw new IOException("that is no file of Shoal");
    }

    byte[] part(String path, long offset) throws IOException {
        try (InputStream in = open(path)) {
            in.skipNBytes(offset);
            return in.readNBytes(PART_BYTES);
        }
    }
}
