package shoal.bench.race;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import tools.jackson.databind.json.JsonMapper;

/** Shoal's two ways to download over HTTPS, through the launcher, from the nginx that curl downloads from. */
final class HttpsSides {
    private HttpsSides() {}

    /** A side whose time is compared with that of curl followed by sha256sum. */
    interface Side extends Rivals.FromNginx {
        @Override
        default @Nullable String whyMissing() {
            return new Rivals.Curl().whyMissing();
        }
    }

    static List<Rival> all(Path program) {
        return List.of(new Fetch(program), new Hub(program));
    }

    /** Makes a file begin with an empty GGUF header, so that a command that takes a model accepts it. */
    static void markAsGguf(Path file) throws IOException {
        ByteBuffer header = ByteBuffer.allocate(32).order(ByteOrder.LITTLE_ENDIAN);
        header.put("GGUF".getBytes(StandardCharsets.US_ASCII)).putInt(3);
        Files.write(file, header.array(), StandardOpenOption.WRITE);
    }

    private static String trust(Path work) {
        return "SSL_CERT_FILE=" + work.resolve(Rivals.CERTIFICATE);
    }

    private record Fetch(Path program) implements Side {
        @Override
        public String name() {
            return "shoal fetch URL";
        }

        @Override
        public List<String> receiver(Path file, Path work, Endpoint server, String ready, Path out) {
            return List.of(
                    "env", trust(work), program.toString(), "fetch", Rivals.url(file, server), "--out", out.toString());
        }
    }

    /** nginx serves the hub's answers as static files; the receiver starts with an empty cache. */
    record Hub(Path program) implements Side {
        private static final String REPOSITORY = "bench/model";

        @Override
        public String name() {
            return "shoal inspect --download hf.co/…";
        }

        @Override
        public List<String> server(Path file, Path work, Endpoint server) throws IOException, InterruptedException {
            return Rivals.nginx(publish(file, work), work, server, 0);
        }

        /** Returns the folder to serve. Each version of the file has a commit of its own. */
        static Path publish(Path file, Path work) throws IOException {
            String hash = sha256(file);
            String commit = hash.substring(0, 40);
            Path root = work.resolve("hub");
            Path api = root.resolve("api/models/" + REPOSITORY);
            Files.writeString(
                    Files.createDirectories(api.resolve("revision")).resolve("main"), "{\"sha\":\"" + commit + "\"}");
            Map<String, Object> entry = Map.of(
                    "type",
                    "file",
                    "path",
                    "model.gguf",
                    "size",
                    Files.size(file),
                    "oid",
                    commit,
                    "lfs",
                    Map.of("oid", hash));
            JsonMapper.shared()
                    .writeValue(Files.createDirectories(api.resolve("tree")).resolve(commit), List.of(entry));
            Path files = Files.createDirectories(root.resolve(REPOSITORY + "/resolve/" + commit));
            Files.createSymbolicLink(files.resolve("model.gguf"), file.toAbsolutePath());
            return root;
        }

        private static String sha256(Path file) throws IOException {
            try (var in = new DigestInputStream(Files.newInputStream(file), MessageDigest.getInstance("SHA-256"))) {
                in.transferTo(OutputStream.nullOutputStream());
                return HexFormat.of().formatHex(in.getMessageDigest().digest());
            } catch (NoSuchAlgorithmException impossible) {
                throw new IllegalStateException("every JDK has SHA-256", impossible);
            }
        }

        @Override
        public List<String> receiver(Path file, Path work, Endpoint server, String ready, Path out) {
            return List.of(
                    "env",
                    trust(work),
                    "HF_ENDPOINT=https://" + server,
                    "HF_HUB_CACHE=" + out,
                    "HF_HUB_OFFLINE=0",
                    "HF_HUB_DISABLE_IMPLICIT_TOKEN=1",
                    program.toString(),
                    "inspect",
                    "--download",
                    "hf.co/" + REPOSITORY);
        }
    }
}
