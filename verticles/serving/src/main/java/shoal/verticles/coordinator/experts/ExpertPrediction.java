package shoal.verticles.coordinator.experts;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.WorkerExecutor;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.ExpertFrame;
import shoal.core.expert.ExpertCluster;
import shoal.core.expert.Gatekeeper;
import shoal.core.expert.GatekeeperFile;
import shoal.core.expert.GatekeeperTraining;
import shoal.core.expert.KeywordRule;
import shoal.core.expert.PromptWords;
import shoal.core.expert.RequestUsage;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.core.serving.Users;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ExpertPredictorQuery;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.CoordinatorStageStreams;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.disk.AtomicFile;

/**
 * The coordinator's {@link Gatekeeper}: it reads each prompt, has the stages prefetch, and learns from what requests have used. Its
 * methods are for the event loop. The gatekeeper itself lives on one worker thread, since ranking a large model's experts takes milliseconds.
 */
public final class ExpertPrediction {
    private static final Logger LOG = LoggerFactory.getLogger(ExpertPrediction.class);

    /** Requests that training can learn from. They stay in memory alone. */
    private static final int MOST_REQUESTS = 1000;

    private static final int MOST_ANNOUNCED = 1 << 14;
    private static final int MOST_TOLD = 1024;
    private static final int LAST_TOKENS = 1024;
    private static final int SHOWN_EXPERTS = 8;

    private record Reading(PromptWords words, List<Gatekeeper.Choice> choices, List<ExpertId> experts) {}

    private record Running(long session, Future<Reading> reading) {}

    private final CoordinatorDriver driver;
    private final PagingStages paging;
    private final WorkerExecutor worker;
    private final Gatekeeper gatekeeper;
    private final Path folder;
    private final ArrayDeque<RequestUsage> requests = new ArrayDeque<>();
    private final Map<Long, Running> running = new HashMap<>();

    /** Null until the gatekeeper is first used. */
    private @Nullable Path file;

    public ExpertPrediction(Vertx vertx, Profile profile, CoordinatorDriver driver, CoordinatorStageStreams stages) {
        this.driver = driver;
        paging = new PagingStages(driver, stages);
        worker = vertx.createSharedWorkerExecutor("gatekeeper", 1);
        gatekeeper = new Gatekeeper(profile.gatekeeper().rules().stream()
                .map(rule -> KeywordRule.of(
                        rule.name(), rule.keywords(), Objects.requireNonNullElse(rule.experts(), List.of())))
                .toList());
        folder = profile.store().directoryPath().resolve("gatekeeper");
    }

    public void answer(CommandBus bus) {
        bus.answerLocally(BusAddresses.ANNOUNCE_PROMPT, wish -> {
            driver.serving();
            return announce(wish.text());
        });
        bus.answerLocally(BusAddresses.GATEKEEPER, wish -> {
            ServedModel model = driver.serving();
            Integer clusters = wish.trainClusters();
            if (paging.isEmpty()) {
                throw new CommandException(
                        "no stage of " + model.name() + " pages experts, so a gatekeeper has nothing to do."
                                + " It needs a mixture, and nodes with compute.expertBytes.");
            }
            return onWorker(() ->
                    new ExpertPredictorQuery.ExpertPredictorReport(clusters == null ? describe() : train(clusters)));
        });
    }

    public PagingStages paging() {
        return paging;
    }

    public void hear(ExpertFrame.ExpertReport report) {
        paging.hear(report);
    }

    private Future<ExpertPredictorQuery.ExpertPredictorReport> announce(String text) {
        Future<Reading> reading = paging.isEmpty()
                ? Future.succeededFuture(new Reading(new PromptWords(""), List.of(), List.of()))
                : read(() -> text);
        return reading.map(read -> {
            var told = new LinkedHashMap<String, Object>();
            told.put("paging", !paging.isEmpty());
            told.put(
                    "clusters",
                    read.choices().stream().map(ExpertPrediction::describe).toList());
            told.put("experts", read.experts().size());
            told.put(
                    "likely",
                    read.experts().stream()
                            .limit(MOST_TOLD)
                            .map(id -> new TreeMap<>(Map.of("layer", id.layer(), "expert", id.expert())).reversed())
                            .toList());
            return new ExpertPredictorQuery.ExpertPredictorReport(told);
        });
    }

    private Future<Reading> read(Supplier<String> text) {
        return onWorker(() -> {
                    var words = new PromptWords(text.get());
                    List<Gatekeeper.Choice> choices = gatekeeper.read(words);
                    return new Reading(words, choices, gatekeeper.experts(choices, MOST_ANNOUNCED));
                })
                .onSuccess(read -> paging.announce(read.experts()));
    }

    public void hear(Request request, RequestEvent event) {
        if (event instanceof RequestEvent.Queued(long session) && !paging.isEmpty()) {
            List<Integer> prompt = request.prompt();
            List<Integer> last = prompt.subList(Math.max(0, prompt.size() - LAST_TOKENS), prompt.size());
            Tokenizer tokenizer = driver.knownModel().tokenizer();
            Future<Reading> reading = read(() -> text(last, tokenizer));
            // What it learns is common to all, and tells of the words of prompts.
            if (!Users.isPerson(request.user())) {
                running.put(request.id(), new Running(session, reading));
            }
        } else if (event instanceof RequestEvent.End && running.remove(request.id()) instanceof Running ended) {
            paging.collect(ended.session(), uses -> ended.reading().compose(read -> onWorker(() -> learn(read, uses))));
        }
    }

    /** A control token counts as a space, so that a chat template's markers are no words and join none. */
    private static String text(List<Integer> tokens, Tokenizer tokenizer) {
        var text = new ByteArrayOutputStream();
        for (int token : tokens) {
            byte[] bytes = tokenizer.bytes(token, false);
            text.writeBytes(bytes.length == 0 ? new byte[] {' '} : bytes);
        }
        return text.toString(StandardCharsets.UTF_8);
    }

    private boolean learn(Reading read, List<ExpertUse> uses) {
        if (uses.isEmpty()) {
            return false;
        }
        var request = new RequestUsage(read.words().hashes(), uses);
        gatekeeper.learn(read.choices(), request);
        if (requests.size() == MOST_REQUESTS) {
            requests.removeFirst();
        }
        return requests.add(request);
    }

    private <T> Future<T> onWorker(Callable<T> task) {
        Hash256 model = driver.knownModel().manifest().modelRoot();
        return worker.executeBlocking(() -> {
            if (file == null) {
                file = folder.resolve(model.toHex());
                load(file);
            }
            return task.call();
        });
    }

    private void load(Path trained) {
        try {
            if (Files.exists(trained)) {
                gatekeeper.use(GatekeeperFile.read(Files.readAllBytes(trained)));
            }
        } catch (IOException | MalformedException unusable) {
            LOG.warn("{} is passed over: {}. Run 'shoal gatekeeper train' again.", trained, unusable.getMessage());
        }
    }

    private Map<String, Object> train(int clusters) {
        GatekeeperTraining training;
        try {
            training = GatekeeperTraining.of(List.copyOf(requests), clusters);
        } catch (IllegalArgumentException tooFew) {
            throw new CommandException(String.valueOf(tooFew.getMessage()));
        }
        save(Objects.requireNonNull(file), GatekeeperFile.write(training.clusters()));
        gatekeeper.use(training.clusters());
        Map<String, Object> told = describe();
        told.put("accuracy", training.accuracy());
        return told;
    }

    private void save(Path target, byte[] bytes) {
        try {
            Files.createDirectories(folder);
            AtomicFile.write(target, ByteBuffer.wrap(bytes));
        } catch (IOException failure) {
            throw new CommandException(
                    target + " can't be written: " + failure.getMessage() + ". Make room there, and train again.");
        }
    }

    private Map<String, Object> describe() {
        var told = new LinkedHashMap<String, Object>();
        told.put("requests", requests.size());
        told.put(
                "clusters",
                Stream.concat(
                                gatekeeper.ruled().stream().map(cluster -> describe(cluster, true)),
                                gatekeeper.trained().stream().map(cluster -> describe(cluster, false)))
                        .toList());
        return told;
    }

    private Map<String, Object> describe(ExpertCluster cluster, boolean byRule) {
        var told = named(cluster, byRule);
        told.put("requests", cluster.requests());
        told.put("experts", cluster.shares().size());
        told.put(
                "typical",
                gatekeeper.typical(cluster).stream()
                        .limit(SHOWN_EXPERTS)
                        .map(ExpertId::text)
                        .toList());
        return told;
    }

    private static Map<String, Object> describe(Gatekeeper.Choice choice) {
        var told = named(choice.cluster(), choice.byRule());
        told.put("chance", Math.round(100 * choice.chance()) / 100.0);
        return told;
    }

    private static Map<String, Object> named(ExpertCluster cluster, boolean byRule) {
        var told = new LinkedHashMap<String, Object>();
        told.put("name", cluster.name());
        told.put("by", byRule ? "rule" : "classifier");
        return told;
    }
}
