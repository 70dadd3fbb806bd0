package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import io.vertx.ext.web.RoutingContext;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.Pictures;
import shoal.verticles.driver.UserTurns;
import shoal.verticles.pdf.PdfFault;
import shoal.verticles.pdf.PdfReader;
import tools.jackson.databind.node.ObjectNode;

/** Reads the PDFs of requests, and remembers their text, since a conversation sends them again at each turn. One event loop. */
public final class Pdfs {
    /** Of one request. */
    static final int MAX_FILES = 32;

    /** Each user gets one, so a slow file holds up nobody else. */
    private static final int READERS = 2;

    private static final int KEPT_CHARS = 8 << 20;
    private static final int KEPT_FILES = 1024;
    private static final int MAX_NAME = 128;

    /** The machine may only have been busy. */
    private static final Duration SLOW_FILE_KEPT = Duration.ofMinutes(3);

    /** A quick answer would tell that somebody has sent the same file, so each scope has its own entry. */
    private record Key(String scope, Hash256 hash) {}

    private static final class Pdf {
        final Contents.File part;
        final byte[] bytes;
        final Hash256 hash;

        Pdf(Contents.File part, byte[] bytes) {
            this.part = part;
            this.bytes = bytes;
            hash = Hash256.sha256(bytes);
        }

        static @Nullable Pdf of(Contents.File part) {
            return SentFile.pdf(part.data()) instanceof byte[] bytes ? new Pdf(part, bytes) : null;
        }
    }

    private final Vertx vertx;
    private final JsonBodies bodies;
    private final Pictures pictures;
    private final WorkerExecutor readers;
    private final UserTurns turns = new UserTurns(1);
    private final LinkedHashMap<Key, PdfReader.Reading> kept = new LinkedHashMap<>(16, 0.75f, true);
    private long keptChars;

    Pdfs(Vertx vertx, JsonBodies bodies, Pictures pictures) {
        this.vertx = vertx;
        this.bodies = bodies;
        this.pictures = pictures;
        readers = vertx.createSharedWorkerExecutor("pdf-reader", READERS);
    }

    /** Answers {@code POST /v1/shoal/documents}. */
    public void answer(RoutingContext request) {
        bodies.read(request)
                .compose(body -> {
                    String given = body.hasNonNull("name")
                            ? Fields.text(body, "", "name").strip()
                            : "";
                    String name = given.isEmpty() ? "the file" : Bounds.abridge(given, MAX_NAME);
                    Fields.text(body, "", "data");
                    return bodies.onWorker(request, () -> {
                                if (Pdf.of(new Contents.File(body, body, "data")) instanceof Pdf pdf) {
                                    return pdf;
                                }
                                throw ApiException.wrong(
                                        "data", name + " is no PDF. Send the bytes of a PDF, in base64.");
                            })
                            .compose(pdf -> read(request, pdf))
                            .map(reading -> {
                                if (reading.fault() instanceof PdfFault fault) {
                                    throw fault.isTooLarge()
                                            ? ApiException.of(413, "request_too_large", fault.of(name))
                                            : ApiException.wrong("data", fault.of(name));
                                }
                                return Replies.object()
                                        .put("text", reading.text())
                                        .put("pages", reading.pages());
                            });
                })
                .onFailure(request::fail)
                .onSuccess(json -> Replies.write(request, 200, json));
    }

    /** Puts its text in the place of each PDF of a conversation, or why it has none. */
    Future<?> readAll(RoutingContext request, ObjectNode body) {
        return bodies.onWorker(request, () -> {
                    List<Pdf> newestFirst = Contents.files(body).reversed().stream()
                            .flatMap(part -> Stream.ofNullable(Pdf.of(part)))
                            .toList();
                    newestFirst.stream()
                            .skip(MAX_FILES)
                            .forEach(old -> old.part.fail(
                                    "only the last " + MAX_FILES + " PDFs of a request are read. Send fewer."));
                    return newestFirst.stream().limit(MAX_FILES).toList();
                })
                .compose(pdfs -> Future.all(pdfs.stream()
                        .map(pdf -> read(request, pdf).andThen((reading, failure) -> {
                            if (failure == null && reading.fault() instanceof PdfFault fault) {
                                pdf.part.fail(fault.of("the PDF"));
                            } else if (failure == null) {
                                pdf.part.replaceBy(reading.text());
                            }
                        }))
                        .toList()));
    }

    private Future<PdfReader.Reading> read(RoutingContext request, Pdf pdf) {
        String user = pictures.user(request);
        var key = new Key(Users.scope(user), pdf.hash);
        if (kept.get(key) instanceof PdfReader.Reading known) {
            return Future.succeededFuture(known);
        }
        return turns.run(user, () -> {
            if (kept.get(key) instanceof PdfReader.Reading known) {
                return Future.succeededFuture(known);
            }
            if (request.response().closed()) {
                return Future.failedFuture(ApiException.refused("the client has left"));
            }
            return readers.executeBlocking(() -> readNow(pdf), false).map(reading -> keep(key, reading));
        });
    }

    private static PdfReader.Reading readNow(Pdf pdf) throws InterruptedException {
        try {
            return PdfReader.read(pdf.bytes);
        } catch (IOException failure) {
            throw ApiException.notReady(
                    "this machine cannot read a PDF now (" + failure.getMessage() + "); try again, or send its text");
        }
    }

    /** A file that was too slow is kept as that for a while, or each later turn of its conversation would wait for it again. */
    private PdfReader.Reading keep(Key key, PdfReader.Reading reading) {
        if (kept.putIfAbsent(key, reading) == null) {
            keptChars += reading.text().length();
            if (reading.fault() == PdfFault.TIME) {
                vertx.setTimer(SLOW_FILE_KEPT.toMillis(), _ -> kept.remove(key, reading));
            }
        }
        while (keptChars > KEPT_CHARS || kept.size() > KEPT_FILES) {
            keptChars -= kept.pollFirstEntry().getValue().text().length();
        }
        return reading;
    }
}
