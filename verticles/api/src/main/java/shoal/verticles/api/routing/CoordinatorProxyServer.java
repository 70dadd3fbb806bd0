package shoal.verticles.api.routing;

import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpClient;
import io.vertx.core.http.HttpClientRequest;
import io.vertx.core.http.HttpClientResponse;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.core.http.PoolOptions;
import io.vertx.core.http.RequestOptions;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TraceContext;
import shoal.core.people.Person;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.SameOriginCheck;
import shoal.verticles.api.requests.InFlightRequests;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Takes the jobs and HTTP requests that other machines of the cluster proxy to this one. A job goes to its model's coordinator. An
 * HTTP request goes to its HTTP server, so that what is checked there is checked for it too. One event loop.
 */
public final class CoordinatorProxyServer {
    /** Names the client, after a token that only this process knows. A request with this header is not forwarded again. */
    private static final String HEADER = SameOriginCheck.FORWARDED;

    /** Marks the request of a member that may not coordinate. A client that sends it itself only gives up rights. */
    private static final String ASKS_ONLY = "Shoal-Asks-Only";

    /** Has the id of the machine that has handed a request on. It counts only beside {@link #HEADER}. */
    static final String FORWARDER = "Shoal-Forwarder";

    private static final int MAX_REQUESTS = 65_536;

    private final PeerNetwork endpoint;
    private final Profile profile;
    private final @Nullable String key;
    private final IntSupplier port;
    private final LocalJobSubmitter own;
    private final ApiMetrics metrics;
    private final HttpResourceBudget budget;
    private final HttpClient client;
    private final String word;
    private final InFlightRequests requests;
    private BooleanSupplier isPrivate = () -> false;

    /**
     * @param key of the own HTTP server, null for none
     * @param port of it, once it listens
     */
    public CoordinatorProxyServer(
            Vertx vertx,
            PeerNetwork endpoint,
            Profile profile,
            @Nullable String key,
            IntSupplier port,
            LocalJobSubmitter own,
            InFlightRequests requests,
            ApiMetrics metrics,
            HttpResourceBudget budget) {
        this.budget = budget;
        this.requests = requests;
        this.own = own;
        this.metrics = metrics;
        this.endpoint = endpoint;
        this.profile = profile;
        this.key = key;
        this.port = port;
        // Connections stay open. If one closed with its response, the client would lose the bytes that it has not read
        // yet.
        client = vertx.createHttpClient(new PoolOptions().setHttp1MaxSize(MAX_REQUESTS));
        byte[] random = new byte[16];
        new SecureRandom().nextBytes(random);
        word = HexFormat.of().formatHex(random);
    }

    /** A job's news have the tokens of the system prompt, which a private swarm keeps from its members. Call it before {@link #start}. */
    public CoordinatorProxyServer privateWhen(BooleanSupplier given) {
        isPrivate = given;
        return this;
    }

    public void start() {
        endpoint.onStream(StreamKind.PROXY, this::serve);
    }

    private RequestOptions toOwnServer(HttpMethod method, String path) {
        var options = new RequestOptions()
                .setHost(profile.api().hostHere())
                .setPort(port.getAsInt())
                .setMethod(method)
                .setURI(path);
        if (profile.api().isLoopback()) {
            options.putHeader("Host", "localhost");
        }
        return key == null ? options : options.putHeader("Authorization", "Bearer " + key);
    }

    /** Returns the client of a forwarded request, or null for a request that came here directly. */
    @Nullable String user(HttpServerRequest request) {
        String sent = request.getHeader(HEADER);
        if (sent == null || sent.length() < word.length()) {
            return null;
        }
        boolean known = MessageDigest.isEqual(
                sent.substring(0, word.length()).getBytes(StandardCharsets.UTF_8),
                word.getBytes(StandardCharsets.UTF_8));
        return known ? sent.substring(word.length()).strip() : null;
    }

    /** Whether the request comes from a member that may not see other people's text. */
    public static boolean asksOnly(HttpServerRequest request) {
        return request.headers().contains(ASKS_ONLY);
    }

    private void serve(FrameStream stream) {
        Profile.Cluster cluster = profile.cluster();
        var inner = new Inner(stream);
        var job = new OwnedElsewhere(stream);
        stream.onFrame(frame -> {
            switch (frame) {
                case ProxyFrame.ProxiedTrace(TraceContext parent) -> inner.trace = parent;
                case ProxyFrame.ProxiedAsk _, ProxyFrame.ProxiedMessage _
                when !stream.peer().isCoordinatorOf(cluster.name()) && !isMember(stream.peer()) ->
                    stream.refuse(ErrorCode.NOT_ALLOWED, "coordinators of this cluster alone may hand requests on.");
                case ProxyFrame.ProxiedMessage _
                when isPrivate.getAsBoolean() && !stream.peer().right().includes(Right.COORDINATE) ->
                    stream.refuse(
                            ErrorCode.NOT_ALLOWED,
                            "a private swarm takes whole requests from its members, and no jobs.");
                case ProxyFrame.ProxiedMessage message -> job.take(message);
                case ProxyFrame.ProxiedAsk ask -> {
                    if (!isTaken(ask)) {
                        stream.refuse(
                                ErrorCode.NOT_ALLOWED, "GET and POST of the model routes are handed on, nothing else.");
                    } else {
                        inner.begin(ask);
                    }
                }
                case ConnectionFrame.Refused _ -> stream.reset();
                default -> stream.refuse(ErrorCode.UNSUPPORTED, "a proxy stream takes requests, not " + frame.type());
            }
        });
    }

    /** A member that lacks the right to ask cannot open this kind of stream. */
    private boolean isMember(PeerConnection peer) {
        return peer.isTrusted()
                && peer.info().takes(StreamKind.MEMBERS)
                && peer.cluster().equals(profile.cluster().name());
    }

    /** Refuses anything that could be read as more than one line of a request. */
    private static boolean isTaken(ProxyFrame.ProxiedAsk ask) {
        return (ask.method().equals("GET") || ask.method().equals("POST"))
                && ask.path().matches("/(v1/|api/|infill|tokenize|detokenize|rerank).*")
                && ask.path().chars().allMatch(c -> c > ' ' && c < 127)
                && ask.lastEventId().chars().allMatch(c -> c >= ' ' && c < 127)
                && ask.user().chars().allMatch(c -> c > ' ' && c < 127);
    }

    /** A member that may not coordinate is one user, whichever address it names. Its people are apart, but only by its word. */
    private String user(PeerConnection peer, String named) {
        if (peer.isCoordinatorOf(profile.cluster().name())) {
            return named;
        }
        return Users.isPerson(named) && Person.idOf(named).isPresent()
                ? Users.behind(peer.id().toHex(), Users.who(named))
                : peer.id().toShortHex();
    }

    /** One job of a machine that owns its client's answer. */
    private final class OwnedElsewhere {
        private final FrameStream stream;
        private boolean hasBegun;
        private boolean gone;
        private @Nullable JobAttempt attempt;
        private @Nullable RequestFootprint footprint;

        OwnedElsewhere(FrameStream stream) {
            this.stream = stream;
        }

        /** The first message is the job, and each further one the wish to finish or discard it. */
        void take(ProxyFrame.ProxiedMessage frame) {
            if (attempt != null && ProxyMessageCodec.isDiscard(frame)) {
                attempt.discard();
            } else if (attempt != null) {
                attempt.finish();
            } else if (!hasBegun) {
                hasBegun = true;
                int bytes = frame.message().remaining();
                metrics.begun();
                stream.onClose(() -> {
                    gone = true;
                    metrics.over();
                    stop();
                });
                endpoint.vertx()
                        .executeBlocking(
                                () -> ProxyMessageCodec.readJob(
                                        frame, UUID.randomUUID().toString()),
                                false)
                        .onFailure(malformed ->
                                stream.refuse(ErrorCode.MALFORMED, "that is no job: " + malformed.getMessage()))
                        .onSuccess(wish -> {
                            List<String> meant = wish.model().isEmpty() ? own.models() : List.of(wish.model());
                            if (meant.size() > 1) {
                                stream.refuse(
                                        ErrorCode.UNSUPPORTED,
                                        "this machine has several models, and the job names none.");
                            } else {
                                start(meant.isEmpty() ? "" : meant.getFirst(), wish, bytes);
                            }
                        });
            }
        }

        private void start(String file, ProxyMessageCodec.Addressed wish, int bytes) {
            if (gone) {
                return;
            }
            JobMessage.Job job = wish.job().by(user(stream.peer(), wish.job().user()));
            boolean isResumed = job instanceof JobMessage.StartGeneration text && text.resumed() != null;
            if (!requests.takesJobs(file) && !isResumed) {
                // After NOT_READY the job's owner would ask here again and again.
                tell(new JobMessage.GenerationEvent.Failed(
                        ErrorCode.BUSY,
                        "the machine that coordinates this model is shutting down or restarting. Ask again shortly"));
                return;
            }
            // Each machine keeps to its own budget, but the jobs of all of them meet here.
            footprint = budget.open(job.user());
            try {
                footprint.add(isResumed ? 0 : bytes, "its prompt at the coordinator");
            } catch (ApiException refused) {
                String why = String.valueOf(refused.getMessage());
                tell(
                        refused.status() == 429
                                ? new JobMessage.GenerationEvent.Failed(ErrorCode.BUSY, why)
                                : new JobMessage.BadRequest(why));
                return;
            }
            attempt = own.start(own.of(file), job, footprint, this::tell);
        }

        private void tell(JobMessage news) {
            stream.send(ProxyMessageCodec.write(news));
            if (LocalJobSubmitter.isLast(news)) {
                stream.end();
                stop();
            }
        }

        private void stop() {
            if (attempt != null) {
                attempt.stop();
            }
            if (footprint != null) {
                footprint.close();
                footprint = null;
            }
        }
    }

    /** One request to the own HTTP server. */
    private final class Inner {
        private final FrameStream stream;
        private @Nullable HttpClientRequest request;
        private @Nullable TraceContext trace;
        private boolean gone;
        private boolean over;

        Inner(FrameStream stream) {
            this.stream = stream;
        }

        void begin(ProxyFrame.ProxiedAsk ask) {
            stream.onClose(() -> {
                gone = true;
                HttpClientRequest open = request;
                if (open != null && !over) {
                    open.reset();
                }
            });
            RequestOptions options = toOwnServer(HttpMethod.valueOf(ask.method()), ask.path())
                    .putHeader(FORWARDER, stream.peer().id().toHex())
                    .putHeader(HEADER, word + " " + user(stream.peer(), ask.user()));
            if (!stream.peer().right().includes(Right.COORDINATE)) {
                options.putHeader(ASKS_ONLY, "1");
            }

            if (!ask.lastEventId().isEmpty()) {
                options.putHeader("Last-Event-ID", ask.lastEventId());
            }
            if (trace != null) {
                options.putHeader(TraceContext.HEADER, trace.traceparent());
            }
            byte[] body = Frame.copy(ask.body());
            if (body.length > 0) {
                options.putHeader("Content-Type", "application/json");
            }
            client.request(options)
                    .onSuccess(open -> {
                        request = open;
                        if (gone) {
                            open.reset();
                        }
                    })
                    .compose(open -> open.send(Buffer.buffer(body)))
                    .onFailure(failure -> refuse(String.valueOf(failure.getMessage())))
                    .onSuccess(this::answer);
        }

        private void answer(HttpClientResponse response) {
            String type = response.getHeader("Content-Type");
            stream.send(new ProxyFrame.ProxiedHead(response.statusCode(), type == null ? "" : type));
            stream.onDrain(response::resume); // The handler must be there before the stream can fill.
            response.handler(bytes -> {
                for (int at = 0; at < bytes.length(); at += ProxyFrame.ProxiedBytes.MAX_BYTES) {
                    int end = Math.min(bytes.length(), at + ProxyFrame.ProxiedBytes.MAX_BYTES);
                    stream.send(new ProxyFrame.ProxiedBytes(ByteBuffer.wrap(bytes.getBytes(at, end))));
                }
                if (stream.isFull()) {
                    response.pause();
                }
            });
            response.exceptionHandler(failure -> {
                if (!gone && !over) {
                    over = true;
                    stream.reset();
                }
            });
            response.endHandler(_ -> {
                over = true;
                stream.end();
            });
        }

        private void refuse(String why) {
            if (!gone) {
                over = true;
                stream.refuse(ErrorCode.LOST, why);
            }
        }
    }
}
