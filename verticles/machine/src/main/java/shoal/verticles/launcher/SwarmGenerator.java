package shoal.verticles.launcher;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.EnumMap;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.Request;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.CoordinatorDiscovery;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.prefix.PrefillNodeSearch;
import shoal.verticles.torrent.webrtc.TabGenerator;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Hands a tab's request to the swarm's coordinator of its model. A prompt goes as {@code shoal generate --at} sends it. A conversation
 * needs the chat template, so it goes to the coordinator's HTTP API by QUIC, which only members and coordinators may use.
 */
final class SwarmGenerator implements TabGenerator {
    private static final long LOOK_SECONDS = 3;
    private static final int MAX_LINE_BYTES = 512 << 10;

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final Profile profile;

    SwarmGenerator(PeerNetwork peers, CommandBus bus, Profile profile) {
        this.peers = peers;
        this.bus = bus;
        this.profile = profile;
    }

    @Override
    public Future<Boolean> generate(Request request, Consumer<Token> heard, Future<Void> withdrawn) {
        return coordinators()
                .compose(all -> choose(all, request.model()))
                .compose(coordinator -> request.messages().isEmpty()
                        ? complete(coordinator, request, heard, withdrawn)
                        : chat(coordinator, request, heard, withdrawn));
    }

    @Override
    public Future<FrameStream> reader(Hash256 model) {
        return PrefillNodeSearch.open(peers, bus, profile, model);
    }

    private Future<List<Contact>> coordinators() {
        return CoordinatorDiscovery.listed(bus, profile.cluster().name(), peers.nodeId())
                .map(all -> Stream.concat(bus.coordinators().stream().limit(1).map(_ -> peers.contact()), all.stream())
                        .filter(each -> profile.coordinator().trusts(each.id()))
                        .toList());
    }

    /** A cluster without invitations does not tell a node its coordinators' models, so there it must have only one. */
    private Future<Contact> choose(List<Contact> coordinators, String model) {
        Promise<Contact> chosen = Promise.promise();
        List<Future<Void>> asked = coordinators.stream()
                .map(each -> ask(
                        each,
                        "GET",
                        "/v1/models",
                        "",
                        models -> {
                            if (models.path("data")
                                    .valueStream()
                                    .anyMatch(card ->
                                            card.path("id").stringValue("").equals(model)
                                                    && card.path("ready").asBoolean(false))) {
                                chosen.tryComplete(each);
                            }
                        },
                        peers.vertx().timer(LOOK_SECONDS, TimeUnit.SECONDS)))
                .toList();
        Future.join(asked).onComplete(all -> {
            if (all.failed() && coordinators.size() == 1) {
                chosen.tryComplete(coordinators.getFirst());
            } else {
                chosen.tryFail("no coordinator of its swarm is ready with " + model);
            }
        });
        return chosen.future();
    }

    private Future<Boolean> complete(
            Contact coordinator, Request request, Consumer<Token> heard, Future<Void> withdrawn) {
        var chosen = new EnumMap<SamplingValues.Setting, Float>(SamplingValues.Setting.class);
        if (request.temperature() != null) {
            chosen.put(SamplingValues.Setting.TEMP, request.temperature());
        }
        if (request.topP() != null) {
            chosen.put(SamplingValues.Setting.TOP_P, request.topP());
        }
        if (request.topK() != null) {
            chosen.put(SamplingValues.Setting.TOP_K, request.topK().floatValue());
        }
        var values = new SamplingValues(chosen);
        Sampling sampling = values.applyTo(
                new Sampling(1, 0, 1, 0, ThreadLocalRandom.current().nextLong()));
        peers.introduce(coordinator);
        return GenerateClient.generate(
                        peers,
                        List.of(Endpoint.of(coordinator.id())),
                        new GenerationFrame.Generate(request.prompt(), request.maxTokens(), sampling),
                        values,
                        (token, text) -> {
                            if (token != null || !text.isEmpty()) {
                                heard.accept(new Token(token, text, ""));
                            }
                        },
                        withdrawn)
                .map(answer -> answer.stopped() == StopReason.LENGTH);
    }

    private Future<Boolean> chat(Contact coordinator, Request request, Consumer<Token> heard, Future<Void> withdrawn) {
        ObjectNode body = JsonMapper.shared()
                .createObjectNode()
                .put("model", request.model())
                .put("stream", true)
                .put("max_tokens", request.maxTokens())
                .put("temperature", request.temperature())
                .put("top_p", request.topP())
                .put("top_k", request.topK())
                .put(
                        "continue_final_message",
                        request.messages().getLast().role().equals("assistant"));
        body.set("messages", JsonMapper.shared().valueToTree(request.messages()));
        var finish = new StringBuilder();
        Consumer<JsonNode> chunks = chunk -> {
            JsonNode choice = chunk.path("choices").path(0);
            String text = choice.path("delta").path("content").stringValue("");
            String thought = choice.path("delta").path("reasoning_content").stringValue("");
            if (!text.isEmpty() || !thought.isEmpty()) {
                heard.accept(new Token(null, text, thought));
            }
            finish.append(choice.path("finish_reason").stringValue(""));
        };
        return ask(coordinator, "POST", "/v1/chat/completions", body.toString(), chunks, withdrawn)
                .compose(_ -> finish.isEmpty()
                        ? Future.failedFuture("its coordinator broke off")
                        : Future.succeededFuture(finish.toString().equals("length")));
    }

    /** Passes on each JSON object of the answer: the body, or each server-sent event. An error in one fails the future. */
    private Future<Void> ask(
            Contact coordinator,
            String method,
            String path,
            String body,
            Consumer<JsonNode> heard,
            Future<Void> withdrawn) {
        Promise<Void> done = Promise.promise();
        withdrawn.onComplete(_ -> done.tryFail("the request was withdrawn"));
        var line = new ByteArrayOutputStream();
        Runnable endOfLine = () -> {
            String json = line.toString(StandardCharsets.UTF_8).replaceFirst("^data: ", "");
            line.reset();
            if (json.startsWith("{")) {
                take(json, heard, done);
            }
        };
        peers.connect(coordinator)
                .compose(peer -> peer.open(StreamKind.PROXY))
                .onFailure(done::tryFail)
                .onSuccess(stream -> {
                    stream.onClose(() -> done.tryFail("its coordinator is gone"));
                    stream.onEnd(() -> {
                        endOfLine.run();
                        stream.end();
                        done.tryComplete();
                    });
                    stream.onFrame(frame -> {
                        if (frame instanceof ConnectionFrame.Refused refusal) {
                            done.tryFail("its coordinator refuses: " + refusal.message());
                        } else if (frame instanceof ProxyFrame.ProxiedBytes(ByteBuffer bytes)) {
                            for (byte each : Frame.copy(bytes)) {
                                if (each == '\n') {
                                    endOfLine.run();
                                } else if (line.size() < MAX_LINE_BYTES) {
                                    line.write(each);
                                }
                            }
                        }
                    });
                    stream.send(new ProxyFrame.ProxiedAsk(method, path, "", "", StandardCharsets.UTF_8.encode(body)));
                    done.future().onFailure(_ -> stream.reset());
                });
        return done.future();
    }

    private static void take(String json, Consumer<JsonNode> heard, Promise<Void> done) {
        try {
            JsonNode object = JsonMapper.shared().readTree(json);
            if (object.has("error")) {
                done.tryFail(object.path("error").path("message").stringValue("its coordinator failed"));
            } else {
                heard.accept(object);
            }
        } catch (JacksonException malformed) {
            done.tryFail("its coordinator sent malformed JSON");
        }
    }
}
