package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.ext.web.Route;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.handler.BodyHandler;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.core.models.ModelList;
import shoal.verticles.api.anthropic.AnthropicRoutes;
import shoal.verticles.api.embeddings.EmbeddingRoutes;
import shoal.verticles.api.entrance.Entrance;
import shoal.verticles.api.generation.GenerationService;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.FailureHandler;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.KeepAliveTimer;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.api.http.RequestBurstPacer;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.api.kept.KeptAnswerPermissions;
import shoal.verticles.api.kept.KeptAnswerRoutes;
import shoal.verticles.api.llamacpp.LlamaCppRoutes;
import shoal.verticles.api.ollama.ModelAdminRoutes;
import shoal.verticles.api.ollama.OllamaRoutes;
import shoal.verticles.api.openai.OpenAiRoutes;
import shoal.verticles.api.page.CopyRoutes;
import shoal.verticles.api.page.MemberRoutes;
import shoal.verticles.api.page.PageFiles;
import shoal.verticles.api.page.PeerRoute;
import shoal.verticles.api.page.PeopleRoutes;
import shoal.verticles.api.page.SwarmFeed;
import shoal.verticles.api.requests.InFlightRequests;
import shoal.verticles.api.requests.RequestAdminRoutes;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.api.routing.CoordinatorProxyClient;
import shoal.verticles.api.routing.CoordinatorProxyServer;
import shoal.verticles.api.routing.LocalJobSubmitter;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.api.routing.OnDemandModelLoader;
import shoal.verticles.api.routing.RequestQueues;
import shoal.verticles.api.routing.TokenQuotaMeter;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.trace.Tracer;

/** The HTTP server of a coordinator or of a machine: it mounts each vendor's routes behind the access checks. */
public final class ApiVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ApiVerticle.class);

    private final Environment environment;
    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final Profile profile;
    private final Profile.Api settings;
    private final @Nullable String key;
    private final Duration keepAlive;
    private PeerRoute peerRoute;
    private ServerKeys serverKeys;
    private Entrance entrance;
    private Supplier<Profile> coordinating;
    private Supplier<Profile.Coordinator> queueing;
    private Tracer tracer = Tracer.OFF;
    private HttpResourceBudget budget = new HttpResourceBudget();
    private List<Route> mounted = List.of();
    private boolean hasRoster;
    private @Nullable PeopleRecord people;
    private @Nullable LocalSwarmRecords book;
    private final InFlightRequests requests = new InFlightRequests();
    private @Nullable ModelFileStore store;
    private Supplier<ModelList> listed = () -> new ModelList(List.of());

    private final List<Runnable> atStop = new ArrayList<>();
    private int port;

    /** @param key that clients must send, or null if any client may ask */
    public ApiVerticle(
            Environment environment, PeerNetwork endpoint, CommandBus bus, Profile profile, @Nullable String key) {
        this(environment, endpoint, bus, profile, key, KeepAliveTimer.INTERVAL);
    }

    ApiVerticle(
            Environment environment,
            PeerNetwork endpoint,
            CommandBus bus,
            Profile profile,
            @Nullable String key,
            Duration keepAlive) {
        this.environment = environment;
        this.endpoint = endpoint;
        this.bus = bus;
        this.profile = profile;
        this.settings = profile.api();
        this.key = key;
        this.keepAlive = keepAlive;
        peerRoute = new PeerRoute(bus, profile, null, () -> 0);
        serverKeys = new ServerKeys(settings);
        entrance = new Entrance(endpoint, bus, profile, serverKeys, null);
        coordinating = () -> profile;
        queueing = profile::coordinator;
    }

    /**
     * Call it before the verticle is deployed.
     *
     * @param files from which pages may copy the listed models
     * @param tracker of this process, which the page is told of
     * @param tlsPort of that tracker at present, or 0
     * @param ofCoordinators the profile of the machine's coordinators at present
     */
    public ApiVerticle inMachine(
            ModelFileStore files,
            ServerKeys keys,
            @Nullable URI tracker,
            IntSupplier tlsPort,
            Supplier<Profile> ofCoordinators) {
        store = files;
        serverKeys = keys;
        entrance = new Entrance(endpoint, bus, profile, keys, null);
        peerRoute = new PeerRoute(bus, profile, tracker, tlsPort);
        coordinating = ofCoordinators;
        return this;
    }

    /** Call it before the verticle is deployed. */
    public ApiVerticle tracedBy(Tracer given) {
        tracer = given;
        return this;
    }

    /** Lets a test fill the budget with few bytes. Call it before the verticle is deployed. */
    ApiVerticle within(HttpResourceBudget given) {
        budget = given;
        return this;
    }

    /** Makes it the server of a swarm with invitations, people and a list of models. Call it after {@link #inMachine}. */
    public ApiVerticle withRoster(Entrance.Machine machine, Supplier<Profile.Coordinator> swarmSettings) {
        queueing = swarmSettings;
        hasRoster = true;
        book = machine.book();
        listed = () -> machine.book().models().list();
        entrance = new Entrance(endpoint, bus, profile, serverKeys, machine);
        return serving(machine.book().people());
    }

    /** Call it before the verticle is deployed. @param given null in a role's process */
    public ApiVerticle serving(@Nullable PeopleRecord given) {
        people = given;
        return this;
    }

    @Override
    public Future<?> start() {
        var metrics = new ApiMetrics();
        var own = new LocalJobSubmitter(bus, metrics);
        var inner = new CoordinatorProxyServer(
                        vertx, endpoint, profile, key, () -> port, own, requests, metrics, budget)
                .privateWhen(
                        () -> !coordinating.get().coordinator().privateNodes().isEmpty());
        bus.answerLocally(BusAddresses.INTAKE, intake -> requests.steer(vertx, intake));
        var visitors = new AnonymousConnectionLimiter(vertx, AnonymousConnectionLimiter.PATIENCE);
        var router = new RequestBurstPacer(vertx, routes(inner, own, metrics, visitors));
        return listen(
                        visitors.server(new HttpServerOptions(), settings.isLoopback())
                                .requestHandler(router),
                        settings.port(),
                        "api.port=N, 0 for any free one.")
                .onSuccess(server -> {
                    port = server.actualPort();
                    inner.start();
                    LOG.info("answers programs at {}", baseUrl());
                })
                .compose(server -> settings.proxyPort() instanceof Integer forProxies
                        ? listen(
                                        visitors.server(new HttpServerOptions(), false)
                                                .requestHandler(router),
                                        forProxies,
                                        "api.proxyPort=N.")
                                .map(server)
                        : Future.succeededFuture(server))
                .compose(server -> entrance.start(router, visitors, server.actualPort()));
    }

    private Future<HttpServer> listen(HttpServer server, int wanted, String remedy) {
        return (wanted != 0 && wanted == port
                        ? Future.<HttpServer>failedFuture("it is api.port")
                        : server.listen(wanted, settings.host()))
                .recover(failure -> Future.failedFuture(
                        new IllegalStateException("TCP " + settings.host() + ":" + wanted + " cannot be used for HTTP: "
                                + failure.getMessage() + ". Choose another with --set " + remedy)));
    }

    @Override
    public Future<?> stop() {
        atStop.forEach(Runnable::run);
        return entrance.stop();
    }

    /** Where clients reach it, as OpenAI's clients want it. */
    public String baseUrl() {
        String host = settings.host().contains(":") ? "[" + settings.host() + "]" : settings.host();
        return "http://" + host + ":" + port + "/v1";
    }

    /** Lets a test compare the routes with those of earlier versions. */
    List<Route> mounted() {
        return mounted;
    }

    private Router routes(
            CoordinatorProxyServer inner,
            LocalJobSubmitter own,
            ApiMetrics metrics,
            AnonymousConnectionLimiter visitors) {
        var access = new OriginPolicy(settings, entrance);
        var keys = new ApiKeyAuthenticator(environment.localSecret(), access, key, people);

        var clusterView = new ClusterStateView(bus, inner, hasRoster);
        var bodies = new JsonBodyParser(vertx, clusterView::user, budget);
        var proxy = new CoordinatorProxyClient(
                endpoint, clusterView, own, metrics, profile.cluster().name());
        var meter = new TokenQuotaMeter(people);
        var models = new ModelRouter(
                bodies,
                clusterView,
                proxy,
                own,
                new OnDemandModelLoader(vertx, bus, hasRoster, keepAlive, settings.keepAliveSeconds()),
                meter,
                requests,
                new RequestQueues(vertx, bus, queueing, metrics));
        var generator = new GenerationService(vertx, bodies, models, metrics, keepAlive);
        var openAi = new OpenAiRoutes(models, generator);
        var kept = new KeptAnswerRoutes(
                endpoint,
                profile.cluster().name(),
                openAi,
                bodies,
                budget,
                metrics,
                tracer,
                new KeptAnswerPermissions(book, people));
        atStop.add(kept::close);
        if (people != null) {
            atStop.add(people.onChange(() -> context.runOnContext(_ -> {
                keys.endRemoved();
                kept.endRemoved();
                meter.review();
            })));
            atStop.add(people.usage().onChange(() -> context.runOnContext(_ -> meter.review())));
        }
        var status = new StatusRoutes(bus, bodies, models, metrics, coordinating);
        Router router = Router.router(vertx);
        router.route().handler(visitors::check).handler(access::checkHost).handler(access::checkOrigin);
        var rights = new RoutePermissions(environment.localSecret(), keys, visitors, settings);
        rights.guard(router);
        int guards = router.getRoutes().size();
        router.get("/health")
                .method(HttpMethod.HEAD)
                .handler(request -> keys.recognise(request, isClient -> status.health(request, isClient)));
        new PageFiles(
                        visitors,
                        page -> Stream.concat(peerRoute.sources().stream(), entrance.sources(page).stream())
                                .toList())
                .mount(router);
        entrance.mount(router);
        new PeopleRoutes(bus, bodies, keys, people).mount(router);
        var traced = new HashSet<String>();
        if (tracer.isOn()) {
            router.post().handler(new RequestSpans(tracer, traced));
        }
        router.post("/api/*").handler(OllamaRoutes::assumeJson);
        router.post().handler(JsonBodyParser::requireType);
        router.post().handler(request -> budget.reserve(request, clusterView.user(request)));
        router.post().handler(BodyHandler.create(false).setBodyLimit(JsonBodyParser.MAX_WITH_IMAGES));
        router.post().handler(HttpResourceBudget::settle);

        kept.mount(router, keepAlive);
        openAi.mount(router);
        new AnthropicRoutes(models, generator).mount(router);
        new OllamaRoutes(models, generator, bodies).mount(router);
        new LlamaCppRoutes(models, generator, coordinating.get().coordinator().sequences()).mount(router);
        new EmbeddingRoutes(models, bodies, metrics).mount(router);
        new ExpertPredictorRoutes(models).mount(router);
        new ModelAdminRoutes(environment.localSecret(), bus, bodies, rights, hasRoster).mount(router);
        router.get("/v1/shoal/catalogue").handler(new CatalogueRoute(vertx, bus)::answer);
        router.post("/v1/shoal/documents").handler(generator.documents()::answer);

        status.mount(router);
        new RequestAdminRoutes(endpoint, bus, bodies, book, requests, clusterView::waits).mount(router);
        new SwarmFeed(vertx, bus, models, metrics, endpoint.nodeId(), coordinating.get()).mount(router);
        peerRoute.mount(router, clusterView);
        new CopyRoutes(bus, store, listed, clusterView, profile).mount(router, peerRoute, bodies);
        new MemberRoutes(bus, bodies, rights, profile, hasRoster).mount(router);
        mounted = router.getRoutes().subList(guards, router.getRoutes().size());
        mounted.stream()
                .filter(route -> route.getPath() != null && route.isExactPath())
                .forEach(route -> traced.add(route.getPath()));
        router.route().handler(request -> request.fail(RoutePermissions.unknown(request.request())));

        router.route("/v1/messages*").failureHandler(new FailureHandler(AnthropicRoutes::error, metrics));
        router.route("/api/*").failureHandler(new FailureHandler(OllamaRoutes::error, metrics));
        router.route().failureHandler(new FailureHandler(ErrorFormat.OPENAI, metrics));
        return router;
    }
}
