package shoal.verticles.coordinator;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.audit.Checkpoints;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.Journal;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.UpkeepInput;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.TokenLogprob;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.quic.QuicEndpoint;

/** Whatever waits for the coordinator's own code is ended when that code throws. {@link ServedTest} has the scheduler's cases. */
class OwnFaultsTest {
    private final Profile profile = new ProfileReader().read();
    private ScriptedStages stages;
    private CommandBus bus;
    private QuicEndpoint endpoint;
    private Commands commands;
    private UpkeepDriver upkeep;

    @BeforeEach
    void start(@TempDir Path folder) throws Exception {
        stages = new ScriptedStages(folder);
        bus = CommandBus.install(stages.vertx);
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), Role.COORDINATOR, "test", null, "test", QuicEndpoint.PROTOCOL);
        endpoint = QuicEndpoint.open(stages.vertx, Identity.create(), settings).await();
        commands = new Commands(bus, endpoint.nodeId());
        upkeep = stages.on(() -> new UpkeepDriver(stages.vertx, endpoint, bus, profile, ModelPreset.NONE, commands));
    }

    @AfterEach
    void close() {
        stages.close();
    }

    /** Loading throws, since the driver has not found the model that its machine is told of. */
    @Test
    void aLoadThatThrowsEndsItsJob() {
        NodeId node = ScriptedStages.node(1).id();
        var cut = stages.model.shardRanges();
        try (var log = new CapturedLog()) {
            upkeep.feed(new UpkeepInput.Found(
                    new Placing(stages.vertx, endpoint, commands, profile).parts(stages.model), cut));
            stages.context.runOnContext(_ -> {
                upkeep.feed(new UpkeepInput.Came(new Member(node, Long.MAX_VALUE, null, Set.of(), Set.of(), "")));
                upkeep.feed(new UpkeepInput.Work());
                upkeep.feed(new UpkeepInput.Planned(1, cut, List.of(node, node), 0));
            });
            log.awaitLine("not ready: the model is not known yet. Trying again .*");
        }
    }

    @Test
    void anAuditedAnswerWhoseRedoThrowsIsEnded() throws Exception {
        var heard = new ArrayList<ErrorCode>();
        var client = new Generations.Listener() {
            @Override
            public boolean token(int token, float logProbability, List<TokenLogprob> top) {
                return false;
            }

            @Override
            public void moved(Pipeline now, boolean exact) {
                throw new IllegalStateException("a fault of this test");
            }

            @Override
            public void finished(Frame.StopReason reason) {}

            @Override
            public void failed(ErrorCode code, String message) {
                heard.add(code);
            }
        };
        stages.run(() -> {
            Generations generations = upkeep.generations();
            Pipeline pipeline = stages.pipeline(1, 1, 2);
            Canary.fly(stages.vertx, generations, stages.model, pipeline, Duration.ofHours(1));
            generations.resume(pipeline);
            var answer = new AuditedAnswer(
                    upkeep.audits(),
                    generations,
                    stages.model,
                    new Scheduler.Request(1, List.of(1), 1, SamplingState.START, 3, Set.of(), Sampling.GREEDY, 5, ""),
                    client,
                    new Checkpoints(new Checkpoints.Settings(8, 0, 3)));
            answer.begin();
            answer.spoil("a node has lied");
            assertEquals(List.of(ErrorCode.INTERNAL), heard);
        });
    }

    @Test
    void anInheritedAnswerThatCannotBeToldAgainIsEnded() throws Exception {
        Promise<ErrorCode> ended = Promise.promise();
        stages.run(() -> {
            var journal = new Journal();
            journal.write(new Frame.JournalBegun("a", "{}", "", List.of(1), 3, Sampling.GREEDY, List.of(), true));
            journal.write(new Frame.JournalToken("a", Integer.MAX_VALUE, 0, List.of(), SamplingState.START));
            var serving = new Requests.Serving(stages.model, stages.pipeline(1, 1, 2));
            bus.answerLocally(Addresses.GENERATION_INHERITED, _ -> Future.succeededFuture(true));
            bus.listen(Addresses.generation("a"), news -> {
                if (news instanceof Local.GenerationNews.Broken broken) {
                    ended.complete(broken.code());
                }
            });
            var desk = new JournalDesk(stages.vertx, journal, _ -> {});
            new Requests(
                            stages.vertx,
                            endpoint,
                            bus,
                            upkeep.generations(),
                            () -> serving,
                            journal,
                            desk,
                            null,
                            ModelPreset.NONE)
                    .goOn(journal.answers().getFirst(), serving);
        });
        assertEquals(ErrorCode.INTERNAL, ended.future().await(30, TimeUnit.SECONDS));
    }
}
