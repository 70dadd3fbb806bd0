package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpClientRequest;
import io.vertx.core.parsetools.RecordParser;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorForm;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.OnBehalf;
import shoal.verticles.api.routing.ProxyServer;
import shoal.verticles.bus.Local;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Asks this machine's own server for a kept answer, and stays connected in its client's place. So the answer is checked, queued, counted
 * and routed like any other, and keeps its model loaded.
 */
final class AnswerWriter implements OnBehalf {
    /** For a chat, and for a text. */
    static final List<String> PATHS = List.of("/v1/chat/completions", "/v1/completions");

    /** Has the answer's id, a space, and the {@link #secret}. */
    static final String HEADER = "Shoal-On-Behalf";

    /** A swarm that has just lost a machine refuses for a while. */
    private static final int MOST_RETRIES = 15;

    private static final long RETRY_MILLIS = 2000;

    /** The limit lies in the question, so that a successor has it too, and in its metadata, which older machines pass over. */
    private static final String MOST_REPEATS = "/metadata/shoal_max_repeats";

    private static final String LOOPED = "repetition";

    final String secret = UUID.randomUUID().toString();
    private final Vertx vertx;
    private final ProxyServer server;
    private final KeptAnswer answer;
    private final Transcript transcript;
    private ObjectNode last = Replies.object();

    /** The text that the model's last token has released. It is added with the end, since a successor would release it again. */
    private List<ReplyEvent> rest = List.of();

    private @Nullable HttpClientRequest request;
    private @Nullable List<LoopDetector> detectors;
    private boolean hearsNews;
    private boolean isCancelled;
    private int retries;

    AnswerWriter(Vertx vertx, ProxyServer server, KeptAnswer answer) {
        this.vertx = vertx;
        this.server = server;
        this.answer = answer;
        transcript = answer.transcript();
    }

    void start() {
        if (isCancelled) {
            return;
        }
        if (!transcript.canGoOn()) {
            answer.fail(lost());
            return;
        }
        last = Replies.object();
        server.post(transcript.path())
                .compose(open -> {
                    request = open.exceptionHandler(_ -> {});
                    return isCancelled
                            ? open.reset()
                            : open.putHeader(HEADER, answer.id + " " + secret)
                                    .send(Buffer.buffer(transcript.question()))
                                    .compose(response -> {
                                        RecordParser lines =
                                                RecordParser.newDelimited("\n", line -> read(line.toString()));
                                        return response.handler(lines)
                                                .end()
                                                .andThen(_ -> lines.handle(Buffer.buffer("\n")));
                                    });
                })
                .onComplete(_ -> ended());
    }

    private static ApiException lost() {
        return ApiException.of(502, "server_error", "the machine that wrote this answer has stopped");
    }

    void cancel() {
        isCancelled = true;
        if (request != null) {
            request.reset();
        }
    }

    @Override
    public String user() {
        return answer.user;
    }

    @Override
    public boolean isTakenOver() {
        return answer.term > 0;
    }

    @Override
    public Local.@Nullable Resumed resumed() {
        return transcript.resumed();
    }

    @Override
    public void hear(Local news) {
        hearsNews = true;
        if (news instanceof Local.GenerationNews.Ended end) {
            rest = end.events();
        } else if (!isCancelled) {
            transcript.hear(news);
            grew();
        }
    }

    private void grew() {
        answer.grew();
        if (!isCancelled && detectors().stream().anyMatch(LoopDetector::loops)) {
            finishFor(LOOPED);
            answer.end(last);
        }
    }

    /** Reads the question when first asked, by which time the server has accepted it. */
    private List<LoopDetector> detectors() {
        if (detectors == null) {
            int most = JsonMapper.shared()
                    .reader()
                    .at(MOST_REPEATS)
                    .readTree(transcript.question())
                    .asInt(0);
            detectors = most > 0
                    ? List.of(new LoopDetector(transcript.thought, most), new LoopDetector(transcript.content, most))
                    : List.of();
        }
        return detectors;
    }

    private void finishFor(String reason) {
        last.putArray("choices").addObject().put("finish_reason", reason);
    }

    @Override
    public Future<?> copied() {
        return answer.copied.future();
    }

    private void read(String line) {
        if (isCancelled) {
            return;
        }
        if (line.startsWith(": ") && !line.equals(": keep-alive")) {
            answer.awaits(line.substring(2));
        } else if (line.startsWith("data: {") || line.startsWith("{")) {
            read(JsonMapper.shared().readTree(line.substring(line.indexOf('{'))));
        }
    }

    private void read(JsonNode event) {
        JsonNode choice = event.at("/choices/0");
        if (event.has("warnings") && transcript.warnings.isEmpty()) {
            transcript.warnings = event.get("warnings").toString();
        }
        Stream.of("error", "shoal", "usage")
                .filter(event::hasNonNull)
                .forEach(field -> last.set(field, event.get(field)));
        if (choice.hasNonNull("finish_reason")) {
            String finish = choice.get("finish_reason").asString();
            boolean looped = finish.equals("length") && detectors().stream().anyMatch(LoopDetector::wasCutOffInLoop);
            finishFor(looped ? LOOPED : finish);
        }
        if (!hearsNews && !choice.isMissingNode()) { // The whole request was handed on, so its answer begins anew.
            if (resumed() != null) {
                answer.fail(lost());
                return;
            }
            transcript.thought.append(choice.at("/delta/reasoning_content").asString(""));
            transcript.content.append(
                    choice.at("/delta/content").asString(choice.path("text").asString("")));
            grew();
        }
    }

    private void ended() {
        request = null;
        if (isCancelled) {
            return;
        }
        if (last.has("choices")) {
            rest.forEach(transcript::add);
            answer.end(last);
        } else if (answer.term > 0
                && last.at("/error/code").asString("").matches("|server_error|service_unavailable")
                && ++retries <= MOST_RETRIES) {
            vertx.setTimer(RETRY_MILLIS, _ -> start());
        } else {
            answer.end(last.has("error") ? last : ErrorForm.OPENAI.write(lost()));
        }
    }
}
