package shoal.verticles.api.page;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ref.SoftReference;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.zip.CRC32C;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.api.http.ApiException;

/** Serves the page's files from the jar. They hold no data, so they need no key. */
public final class PageFiles {
    private static final Map<String, String> TYPES = Map.of(
            "html",
            "text/html; charset=utf-8",
            "css",
            "text/css; charset=utf-8",
            "js",
            "text/javascript; charset=utf-8",
            "json",
            "application/manifest+json",
            "svg",
            "image/svg+xml; charset=utf-8",
            "png",
            "image/png",
            "wasm",
            "application/wasm",
            "woff2",
            "font/woff2");

    /** Even if a model's text became HTML, it could neither run nor send anything elsewhere. */
    private static final String POLICY =
            "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self' blob:; " // for wllama
                    + "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    /** A build takes it from npm, where that is installed. */
    public static final boolean HAS_WLLAMA = PageFiles.class.getResource("/page/lib/wllama/wllama.wasm") != null;

    /** A download holds one such part at a time. */
    private static final int PART_BYTES = 32 << 10;

    private final Function<HttpServerRequest, List<String>> sources;
    private final AnonymousConnectionLimiter visitors;

    /** All downloads of a file share one copy, which the JVM may drop once they have ended. */
    private final Map<String, SoftReference<Content>> contents = new HashMap<>();

    private record Content(Buffer bytes, String tag) {}

    /** @param sources where else the page may connect at present, as sources of a security policy */
    public PageFiles(AnonymousConnectionLimiter visitors, Function<HttpServerRequest, List<String>> sources) {
        this.visitors = visitors;
        this.sources = sources;
    }

    public void mount(Router router) {
        router.get("/").method(HttpMethod.HEAD).handler(request -> send(request, "index.html"));
        router.get("/join").handler(request -> send(request, "join.html"));
        router.getWithRegex("/page/(?<name>[a-z\\d-]+\\.(?:css|js|json|svg|png))")
                .handler(request -> send(request, request.pathParam("name")));
        router.getWithRegex("/page/(?<name>lib(?:/[\\w-]+)+(?:\\.min|\\.umd)?\\.(?:css|js|wasm|woff2))")
                .handler(request -> send(request, request.pathParam("name")));
        router.getWithRegex("/page/(?<name>peer/[a-z-]+\\.js)").handler(request -> {
            request.response().putHeader("Access-Control-Allow-Origin", "*"); // Any page may import the module.
            send(request, request.pathParam("name"));
        });
    }

    private void send(RoutingContext request, String name) {
        request.vertx()
                .executeBlocking(() -> read("/page/" + name), false)
                .onFailure(request::fail)
                .onSuccess(content -> write(request, name, content));
    }

    private void write(RoutingContext request, String name, Content content) {
        // Scripts connect under their page's policy, and the workers only to this machine.
        List<String> others = name.endsWith(".html") ? sources.apply(request.request()) : List.of();
        HttpServerResponse response = request.response()
                .putHeader("Content-Type", TYPES.get(name.substring(name.lastIndexOf('.') + 1)))
                .putHeader("Content-Security-Policy", POLICY + "; connect-src 'self' blob: " + String.join(" ", others))
                .putHeader("X-Content-Type-Options", "nosniff")
                .putHeader("Cache-Control", "no-cache");
        if (name.equals("index.html") || name.endsWith(".js")) { // Only an isolated page gets threads for WebAssembly.
            response.putHeader("Cross-Origin-Opener-Policy", "same-origin")
                    .putHeader("Cross-Origin-Embedder-Policy", "require-corp");
        }
        if (name.equals("worker.js")) {
            response.putHeader("Service-Worker-Allowed", "../");
        }
        // A page's policy changes while its bytes do not, so a page is always sent.
        if (!name.endsWith(".html")) {
            String tag = content.tag;
            response.putHeader("ETag", tag);
            if (tag.equals(request.request().getHeader("If-None-Match"))) {
                response.setStatusCode(304).end();
                return;
            }
        }
        response.putHeader("Content-Length", String.valueOf(content.bytes.length()));
        writeFrom(0, content, request);
    }

    private void writeFrom(int first, Content content, RoutingContext request) {
        visitors.advanced(request.request().connection());
        int end = Math.min(first + PART_BYTES, content.bytes.length());
        if (first == end) {
            request.response().end();
        } else {
            request.response()
                    .write(content.bytes.slice(first, end))
                    .onSuccess(_ -> request.vertx().runOnContext(_ -> writeFrom(end, content, request)));
        }
    }

    private synchronized Content read(String resource) throws IOException {
        if (contents.get(resource) instanceof SoftReference<Content> kept && kept.get() instanceof Content known) {
            return known;
        }
        try (InputStream in = PageFiles.class.getResourceAsStream(resource)) {
            if (in == null) {
                throw ApiException.notFound("there is no file " + resource);
            }
            byte[] bytes = in.readAllBytes();
            var checksum = new CRC32C();
            checksum.update(bytes);
            var content = new Content(Buffer.buffer(bytes), "\"" + bytes.length + "-" + checksum.getValue() + "\"");
            contents.put(resource, new SoftReference<>(content));
            return content;
        }
    }
}
