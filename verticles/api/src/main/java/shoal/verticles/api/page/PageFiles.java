package shoal.verticles.api.page;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.zip.CRC32C;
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

    private final Supplier<List<String>> sources;

    /** @param sources where else the page may connect at present, as sources of a security policy */
    public PageFiles(Supplier<List<String>> sources) {
        this.sources = sources;
    }

    public void mount(Router router) {
        router.get("/").method(HttpMethod.HEAD).handler(request -> send(request, "index.html"));
        router.get("/join").handler(request -> send(request, "join.html"));
        router.getWithRegex("/page/(?<name>[a-z\\d-]+\\.(?:css|js|json|svg|png))")
                .handler(request -> send(request, request.pathParam("name")));
        router.getWithRegex("/page/(?<name>lib/[\\w/-]+(?:\\.min|\\.umd)?\\.(?:css|js|wasm|woff2))")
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
                .onSuccess(bytes -> write(request, name, bytes));
    }

    private void write(RoutingContext request, String name, byte[] bytes) {
        HttpServerResponse response = request.response()
                .putHeader("Content-Type", TYPES.get(name.substring(name.lastIndexOf('.') + 1)))
                .putHeader(
                        "Content-Security-Policy",
                        POLICY + "; connect-src 'self' blob: " + String.join(" ", sources.get()))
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
            var checksum = new CRC32C();
            checksum.update(bytes);
            String tag = "\"" + bytes.length + "-" + checksum.getValue() + "\"";
            response.putHeader("ETag", tag);
            if (tag.equals(request.request().getHeader("If-None-Match"))) {
                response.setStatusCode(304).end();
                return;
            }
        }
        response.end(Buffer.buffer(bytes));
    }

    private static byte[] read(String resource) throws IOException {
        try (InputStream in = PageFiles.class.getResourceAsStream(resource)) {
            if (in == null) {
                throw ApiException.notFound("there is no file " + resource);
            }
            return in.readAllBytes();
        }
    }
}
