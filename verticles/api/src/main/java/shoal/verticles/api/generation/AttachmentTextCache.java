package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import io.vertx.ext.web.RoutingContext;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.api.routing.RequestQueues;
import shoal.verticles.api.routing.WaitingClient;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.document.Document;
import shoal.verticles.document.DocumentFault;
import shoal.verticles.document.DocumentReader;
import shoal.verticles.document.FileKind;
import shoal.verticles.document.Pages;
import shoal.verticles.driver.FairWorkerQueue;
import tools.jackson.databind.node.ObjectNode;

/** Reads the files of requests, and remembers their text, since a conversation sends them again at each turn. One event loop. */
public final class AttachmentTextCache {
    /** Of one request. */
    static final int MAX_FILES = 32;

    /** Each user gets one, so a slow file holds up nobody else. */
    private static final int READERS = 2;

    private static final int KEPT_CHARS = 8 << 20;
    private static final int KEPT_FILES = 1024;
    private static final int MAX_NAME = 128;
    private static final String WARNING = "document";
    private static final String NO_BASE64 = " is not in base64. Send its bytes in base64.";

    /** The machine may only have been busy. */
    private static final Duration SLOW_FILE_KEPT = Duration.ofMinutes(3);

    /** A quick answer would tell that somebody has sent the same file, so each scope has its own entry. */
    private record Key(String scope, Hash256 hash, Pages pages) {}

    private static final class Sent {
        final ContentPartParser.File part;
        final byte[] bytes;
        final Hash256 hash;
        final Pages pages;

        Sent(ContentPartParser.File part, byte[] bytes, Pages pages) {
            this.part = part;
            this.bytes = bytes;
            this.pages = pages;
            hash = Hash256.sha256(bytes);
        }
    }

    private final Vertx vertx;
    private final JsonBodyParser bodies;
    private final ClusterStateView clusterView;
    private final RequestQueues queues;
    private final WorkerExecutor readers;
    private final FairWorkerQueue turns = new FairWorkerQueue(1);
    private final LinkedHashMap<Key, Document> kept = new LinkedHashMap<>(16, 0.75f, true);
    private long keptChars;

    AttachmentTextCache(Vertx vertx, JsonBodyParser bodies, ClusterStateView clusterView, RequestQueues queues) {
        this.queues = queues;
        this.vertx = vertx;
        this.bodies = bodies;
        this.clusterView = clusterView;
        readers = vertx.createSharedWorkerExecutor("document-reader", READERS);
    }

    /** Answers {@code POST /v1/shoal/documents}. */
    public void answer(RoutingContext request) {
        queues.turn(clusterView.requester(request), RequestQueues.Work.DOCUMENTS, "", 1)
                .compose(_ -> bodies.read(request))
                .compose(body -> {
                    String given = body.hasNonNull("name")
                            ? RequestFields.text(body, "", "name").strip()
                            : "";
                    String name = given.isEmpty() ? "the file" : Bounds.abridge(given, MAX_NAME);
                    RequestFields.text(body, "", "data");
                    Pages pages = pages(body);
                    return bodies.onWorker(request, () -> {
                                var file = new ContentPartParser.File(body, body, "data");
                                if (file.bytes() instanceof byte[] bytes) {
                                    return new Sent(file, bytes, pages);
                                }
                                throw ApiException.wrong("data", name + NO_BASE64);
                            })
                            .compose(sent -> read(clusterView.requester(request), sent))
                            .map(document -> {
                                RequestFootprint.of(request).add(bytesOf(document), "the text of " + name);
                                return json(document, name);
                            });
                })
                .onFailure(request::fail)
                .onSuccess(json -> JsonResponses.write(request, 200, json));
    }

    private static Pages pages(ObjectNode body) {
        try {
            return body.hasNonNull("pages") ? new Pages(body.path("pages").asString("?")) : Pages.ALL;
        } catch (MalformedException wrong) {
            throw ApiException.wrong("pages", String.valueOf(wrong.getMessage()));
        }
    }

    private static ObjectNode json(Document document, String name) {
        if (document.fault() instanceof DocumentFault fault) {
            String refusal = document.refusal(name).orElseThrow();
            throw fault.isTooLarge() ? ApiException.tooLarge(refusal) : ApiException.wrong("data", refusal);
        }
        var warnings = new RequestWarnings();
        document.warnings().forEach(text -> warnings.add(new JobMessage.Warning(WARNING, text)));
        return warnings.addTo(
                JsonResponses.object().put("text", document.text()).put("pages", document.pages()));
    }

    /** Puts its text in the place of each file of a conversation, or why it has none. */
    Future<?> readAll(WaitingClient request, ObjectNode body, RequestWarnings warnings) {
        return bodies.onWorker(request.user(), () -> readAllButPacked(request, body, warnings))
                .compose(packed -> Future.all(packed.stream()
                        .map(sent -> read(request, sent).map(document -> {
                            replace(request, sent.part, document, warnings);
                            return document;
                        }))
                        .toList()));
    }

    /** Returns the files that need a process. */
    private static List<Sent> readAllButPacked(WaitingClient request, ObjectNode body, RequestWarnings warnings)
            throws InterruptedException {
        var packed = new ArrayList<Sent>();
        for (ContentPartParser.File part : ContentPartParser.files(body).reversed()) {
            byte[] bytes = part.bytes();
            if (bytes == null) {
                part.fail("the file" + NO_BASE64);
            } else if (FileKind.of(bytes) == FileKind.PICTURE) {
                part.becomePicture(bytes);
            } else if (!FileKind.of(bytes).isPacked()) {
                replace(request, part, readNow(bytes, Pages.ALL), warnings);
            } else if (packed.size() < MAX_FILES) {
                packed.add(new Sent(part, bytes, Pages.ALL));
            } else {
                part.fail("only the last " + MAX_FILES + " documents of a request are read. Send fewer.");
            }
        }
        return packed;
    }

    private static long bytesOf(Document document) {
        return RequestFootprint.bytesOf(document.text());
    }

    /** A text counts each time that it is named, also from the cache, since the prompt gets a copy for each. */
    private static void replace(
            WaitingClient request, ContentPartParser.File part, Document document, RequestWarnings warnings) {
        request.footprint().addText(bytesOf(document), "its documents");
        document.warnings()
                .forEach(text -> warnings.add(new JobMessage.Warning(
                        WARNING, (part.name().isEmpty() ? "A file" : part.name()) + ": " + text)));
        document.refusal("the file").ifPresentOrElse(part::fail, () -> part.replaceBy(document.text()));
    }

    private Future<Document> read(WaitingClient request, Sent sent) {
        String user = request.user();
        var key = new Key(Users.scope(user), sent.hash, sent.pages);
        if (kept.get(key) instanceof Document known) {
            return Future.succeededFuture(known);
        }
        return turns.run(user, () -> {
            if (kept.get(key) instanceof Document known) {
                return Future.succeededFuture(known);
            }
            if (request.isOver()) {
                return Future.failedFuture(ApiException.refused("the client has left"));
            }
            return readers.executeBlocking(() -> readNow(sent.bytes, sent.pages), false)
                    .map(reading -> keep(key, reading));
        });
    }

    private static Document readNow(byte[] bytes, Pages pages) throws InterruptedException {
        try {
            return DocumentReader.read(bytes, pages);
        } catch (IOException failure) {
            throw ApiException.notReady("this machine cannot read a document now (" + failure.getMessage()
                    + "); try again, or send its text");
        }
    }

    /** A file that was too slow is kept as that for a while, or each later turn of its conversation would wait for it again. */
    private Document keep(Key key, Document reading) {
        if (kept.putIfAbsent(key, reading) == null) {
            keptChars += reading.text().length();
            if (reading.fault() == DocumentFault.TIME) {
                vertx.setTimer(SLOW_FILE_KEPT.toMillis(), _ -> kept.remove(key, reading));
            }
        }
        while (keptChars > KEPT_CHARS || kept.size() > KEPT_FILES) {
            keptChars -= kept.pollFirstEntry().getValue().text().length();
        }
        return reading;
    }
}
