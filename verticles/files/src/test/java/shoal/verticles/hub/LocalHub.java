package shoal.verticles.hub;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import shoal.codec.base.Hash256;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * A hub on loopback with one repository. As the real one does, it pages its lists, redirects small files within itself and large
 * ones to a second server, and tells refusals by X-Error-Code.
 */
public final class LocalHub implements AutoCloseable {
    public static final String REPOSITORY = "owner/model";
    static final String FORMER_NAME = "owner/renamed";
    public static final String TOKEN = "hf_test";
    private static final int PAGE = 3;

    /** The repository's files by path. Each change makes a new commit. */
    public final Map<String, byte[]> files = new ConcurrentHashMap<>();

    /** Of each array, which must not change once it has been listed. */
    private final Map<byte[], Hash256> hashes = Collections.synchronizedMap(new IdentityHashMap<>());

    public final List<Request> requests = new CopyOnWriteArrayList<>();

    /** Sees each request first. */
    public volatile Fault fault = _ -> false;

    /** Changes each entry of a list before it is sent. */
    volatile Consumer<ObjectNode> editEntry = _ -> {};

    public volatile boolean gated;

    public volatile String repository = REPOSITORY;

    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final HttpServer hub = listen();
    private final HttpServer storage = listen();

    public record Request(String path, String range, String authorization) {}

    public interface Fault {
        /** Returns whether it has answered. */
        boolean answer(HttpExchange exchange) throws IOException, InterruptedException;
    }

    public LocalHub() {
        hub.start();
        storage.start();
    }

    private HttpServer listen() {
        try {
            HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
            server.setExecutor(threads);
            server.createContext("/", this::handle);
            return server;
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    public String endpoint() {
        return "http://127.0.0.1:" + hub.getAddress().getPort();
    }

    /** The requests that reached the server of large files. */
    public List<Request> downloads() {
        return requests.stream()
                .filter(request -> request.path.startsWith("/lfs/"))
                .toList();
    }

    public static boolean isDownload(HttpExchange exchange) {
        return exchange.getRequestURI().getPath().startsWith("/lfs/");
    }

    String commit() {
        return gitId(entries().toString().getBytes(StandardCharsets.UTF_8));
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            var request = new Request(
                    exchange.getRequestURI().getPath(), header(exchange, "Range"), header(exchange, "Authorization"));
            requests.add(request);
            if (!fault.answer(exchange)) {
                route(exchange, request);
            }
        } catch (InterruptedException closing) {
            Thread.currentThread().interrupt();
        }
    }

    private void route(HttpExchange exchange, Request request) throws IOException {
        String path = request.path;
        String api = "/api/models/" + repository;
        String resolve = "/" + repository + "/resolve/" + commit() + "/";
        boolean loggedIn = request.authorization.equals("Bearer " + TOKEN);
        if (!loggedIn && !request.authorization.isEmpty()) {
            status(exchange, 401, "X-Error-Message", "Invalid credentials");
        } else if (path.matches("/(lfs|git)/.*")) {
            content(exchange, Objects.requireNonNull(files.get(path.substring("/lfs/".length()))), request.range);
        } else if (path.contains(FORMER_NAME)) {
            status(
                    exchange,
                    307,
                    "Location",
                    exchange.getRequestURI().toString().replace(FORMER_NAME, REPOSITORY));
        } else if (exchange.getRequestURI()
                .getRawPath()
                .matches(api + "/revision/(main|refs%2Fpr%2F1|" + commit() + ")")) {
            json(exchange, Map.of("id", REPOSITORY, "sha", commit()));
        } else if (path.equals(api + "/tree/" + commit())) {
            page(exchange);
        } else if (path.startsWith(api + "/")) {
            status(exchange, 404, "X-Error-Code", "RevisionNotFound");
        } else if (!path.startsWith(resolve)) {
            status(exchange, loggedIn ? 404 : 401, "X-Error-Code", "RepoNotFound");
        } else if (gated && !loggedIn) {
            status(exchange, 401, "X-Error-Code", "GatedRepo");
        } else {
            String file = exchange.getRequestURI().getRawPath().substring(resolve.length());
            String server =
                    isLarge(file) ? "http://127.0.0.1:" + storage.getAddress().getPort() + "/lfs/" : "/git/";
            status(exchange, isLarge(file) ? 302 : 307, "Location", server + file + "?signature=1");
        }
    }

    private void page(HttpExchange exchange) throws IOException {
        String[] query = exchange.getRequestURI().getQuery().split("&cursor=", -1);
        int from = query.length > 1 ? Integer.parseInt(query[1]) : 0;
        List<ObjectNode> entries = entries();
        entries.removeIf(entry -> !query[0].contains("recursive=true")
                && entry.path("path").asString().contains("/"));
        if (from + PAGE < entries.size()) {
            String next = endpoint() + exchange.getRequestURI().getPath() + "?" + query[0] + "&cursor=" + (from + PAGE);
            exchange.getResponseHeaders().set("Link", "<" + next + ">; rel=\"next\"");
        }
        json(exchange, entries.subList(from, Math.min(entries.size(), from + PAGE)));
    }

    private List<ObjectNode> entries() {
        var entries = new ArrayList<ObjectNode>();
        entries.add(
                JsonMapper.shared().createObjectNode().put("type", "directory").put("path", "images"));
        new TreeMap<>(files).forEach((path, bytes) -> {
            ObjectNode entry = JsonMapper.shared()
                    .createObjectNode()
                    .put("type", "file")
                    .put("path", path)
                    .put("size", bytes.length);
            entry.put("oid", gitId(isLarge(path) ? path.getBytes(StandardCharsets.UTF_8) : bytes));
            if (isLarge(path)) {
                Hash256 hash = hashes.computeIfAbsent(bytes, Hash256::sha256);
                entry.putObject("lfs").put("oid", hash.toHex()).put("size", bytes.length);
            }
            editEntry.accept(entry);
            entries.add(entry);
        });
        return entries;
    }

    private static boolean isLarge(String path) {
        return path.matches(".*\\.(gguf|safetensors|bin)");
    }

    private static String gitId(byte[] bytes) {
        try {
            MessageDigest digest = MessageDigest.getInstance("SHA-1");
            digest.update(("blob " + bytes.length + "\0").getBytes(StandardCharsets.UTF_8));
            return HexFormat.of().formatHex(digest.digest(bytes));
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    private static String header(HttpExchange exchange, String name) {
        return Objects.requireNonNullElse(exchange.getRequestHeaders().getFirst(name), "");
    }

    private static void json(HttpExchange exchange, Object value) throws IOException {
        content(exchange, JsonMapper.shared().writeValueAsBytes(value), "");
    }

    /** Like the other ways to answer it returns true, for a {@link Fault}. Only large files are sent with their length. */
    public static boolean content(HttpExchange exchange, byte[] bytes, String range) throws IOException {
        if (range.matches(".*-\\d+")) {
            return range(exchange, bytes);
        }
        int from = range.isEmpty() ? 0 : Integer.parseInt(range.replaceAll("\\D", ""));
        if (from > 0) {
            exchange.getResponseHeaders()
                    .set("Content-Range", "bytes " + from + "-" + (bytes.length - 1) + "/" + bytes.length);
        }
        exchange.sendResponseHeaders(from > 0 ? 206 : 200, isDownload(exchange) ? bytes.length - from : 0);
        exchange.getResponseBody().write(bytes, from, bytes.length - from);
        return true;
    }

    /** Sends the range that the request asks for, or else all, with its length. */
    public static boolean range(HttpExchange exchange, byte[] bytes) throws IOException {
        String[] range = header(exchange, "Range").split("[=-]", -1);
        if (range.length < 3) {
            return beginning(exchange, bytes, bytes.length);
        }
        int first = Integer.parseInt(range[1]);
        int last = range[2].isEmpty() ? bytes.length - 1 : Math.min(bytes.length - 1, Integer.parseInt(range[2]));
        exchange.getResponseHeaders().set("Content-Range", "bytes " + first + "-" + last + "/" + bytes.length);
        exchange.sendResponseHeaders(206, last - first + 1);
        exchange.getResponseBody().write(bytes, first, last - first + 1);
        return true;
    }

    /** Promises the whole file and sends its first bytes. */
    public static boolean beginning(HttpExchange exchange, byte[] bytes, int count) throws IOException {
        exchange.sendResponseHeaders(200, bytes.length);
        exchange.getResponseBody().write(bytes, 0, count);
        exchange.getResponseBody().flush();
        return true;
    }

    public static boolean status(HttpExchange exchange, int status, String header, String value) throws IOException {
        exchange.getResponseHeaders().set(header, value);
        exchange.sendResponseHeaders(status, -1);
        return true;
    }

    @Override
    public void close() {
        threads.shutdownNow();
        hub.stop(0);
        storage.stop(0);
    }
}
