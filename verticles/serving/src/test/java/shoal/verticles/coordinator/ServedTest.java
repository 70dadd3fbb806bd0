package shoal.verticles.coordinator;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.Epoch;
import shoal.codec.command.Command;
import shoal.codec.pipeline.EmbeddingQueue;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameType;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.TokenLogprob;
import shoal.verticles.bus.Local;

/** The real scheduler between its listeners and scripted stages. */
class ServedTest {
    private static final List<String> WHOLE = List.of("token", "token", "token", "LENGTH");

    private ScriptedStages stages;
    private Served served;

    /** Notes what it hears, and throws at one kind of it. */
    private static final class Client implements Generations.Listener {
        final List<String> heard = new ArrayList<>();
        private final String throwsAt;

        Client(String throwsAt) {
            this.throwsAt = throwsAt;
        }

        private void hear(String what) {
            if (what.equals(throwsAt)) {
                throw new IllegalStateException("a fault of this test");
            }
            heard.add(what);
        }

        @Override
        public boolean token(int token, float logProbability, List<TokenLogprob> top) {
            hear("token");
            return false;
        }

        @Override
        public void moved(Pipeline now, boolean exact) {
            hear("moved");
        }

        @Override
        public void finished(Frame.StopReason reason) {
            hear(reason.name());
        }

        @Override
        public void failed(ErrorCode code, String message) {
            hear(code.name());
        }
    }

    @BeforeEach
    void start(@TempDir Path folder) throws Exception {
        stages = new ScriptedStages(folder);
        served = stages.on(stages::served);
    }

    @AfterEach
    void close() {
        stages.close();
    }

    private Client submit(long session, int promptSize, String throwsAt) {
        var client = new Client(throwsAt);
        List<Integer> prompt = Collections.nCopies(promptSize, (int) session + 10);
        served.submit(
                new Scheduler.Request(
                        session, prompt, promptSize, SamplingState.START, 3, Set.of(), Sampling.GREEDY, 5, ""),
                client);
        return client;
    }

    @ParameterizedTest
    @CsvSource({"token, INTERNAL", "LENGTH, token token token INTERNAL"})
    void aListenerThatThrowsEndsItsOwnRequestAlone(String throwsAt, String expected) throws Exception {
        stages.run(() -> {
            List<Client> clients = List.of(submit(1, 2, ""), submit(2, 2, throwsAt), submit(3, 2, ""));
            stages.answer(served);
            assertEquals(
                    List.of(WHOLE, List.of(expected.split(" ")), WHOLE),
                    clients.stream().map(client -> client.heard).toList());
            assertEquals(0, served.generations());
        });
    }

    @Test
    void aListenerThatThrowsAtAFailoverHoldsUpNoOther() throws Exception {
        stages.run(() -> {
            Client faulty = submit(1, 2, "moved");
            Client other = submit(2, 2, "");
            Future<Void> proven = served.tryOn(stages.pipeline(2, 3, 4));
            stages.answer(served);
            assertTrue(proven.succeeded());
            assertEquals(List.of("INTERNAL"), faulty.heard);
            assertEquals(List.of("moved", "token", "token", "token", "LENGTH"), other.heard);
        });
    }

    @Test
    void aListenerThatThrowsAtTheCloseHoldsUpNoOther() throws Exception {
        stages.run(() -> {
            submit(1, 2, "LOST");
            Client other = submit(2, 2, "");
            served.close(ErrorCode.LOST, "it is over");
            assertEquals(List.of("LOST"), other.heard);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"OPEN_SEQUENCE", "TOKEN_BATCH"})
    void workThatCannotBeSentEndsItsRequestAndLaterOnesRun(FrameType unsendable) throws Exception {
        stages.run(() -> {
            stages.onSend = frame -> assertNotEquals(unsendable, frame.type());
            Client first = submit(1, 2, "");
            stages.onSend = _ -> {};
            Client second = submit(2, 2, "");
            stages.answer(served);
            assertEquals(List.of("INTERNAL"), first.heard);
            assertEquals(WHOLE, second.heard);
        });
    }

    @Test
    void textsThatCannotBeSentEndTheirRequest() throws Exception {
        stages.run(() -> {
            var queue = new EmbeddingQueue(1, new EmbeddingQueue.Settings(4, false, 8, Duration.ofHours(1)));
            var embeddings = new Embeddings(stages.vertx, queue, _ -> {
                throw new IllegalStateException("a fault of this test");
            });
            embeddings.feed(new EmbeddingQueue.Input.Ready(Epoch.FIRST, 1));
            Future<Local.EmbedOutcome> outcome =
                    embeddings.submit(List.of(new int[] {1}), Promise.promise().future());
            assertEquals(
                    ErrorCode.INTERNAL,
                    assertInstanceOf(Local.GenerationNews.Broken.class, outcome.result())
                            .code());
        });
    }

    @Test
    void damagedWeightsEndEveryAnswerThoughAListenerThrows() throws Exception {
        stages.run(() -> {
            submit(1, 2, "DAMAGED");
            Client other = submit(2, 2, "");
            served.hear(
                    ScriptedStages.node(1).id(),
                    new Frame.StageFailed(
                            ScriptedStages.PIPELINE, Epoch.FIRST, 0, List.of(), ErrorCode.DAMAGED, "m.gguf rots"));
            stages.answer(served);
            assertEquals(List.of("DAMAGED"), other.heard);
            assertEquals("connected", stages.prefixQuestions.poll(), "all nodes are told to drop their prefixes");
            assertEquals(0, served.generations());
        });
    }

    @Test
    void tokensAreTakenOnlyFromTheLastStage() throws Exception {
        stages.run(() -> {
            Client client = submit(1, 2, "");
            stages.answer(served, ScriptedStages.node(1));
            assertEquals(List.of(), client.heard);
        });
    }

    @Test
    void eachStageIsToldItsPreviousStageAndWhoseCopiesCount() throws Exception {
        stages.run(() -> {
            served.standBy(Arrays.asList(null, ScriptedStages.node(3)));
            served.tryOn(stages.pipeline(2, 1, 3));
            stages.tasks.clear();
            served.tryOn(stages.pipeline(3, 1, 3)); // The spare still has the copies of node 2 at a second try.
            assertEquals(
                    List.of(
                            new Command.Senders(null, null),
                            new Command.Senders(
                                    ScriptedStages.node(1).id(),
                                    ScriptedStages.node(2).id())),
                    stages.tasks.stream().map(Command.ExecuteTask::senders).toList());
        });
    }

    @Test
    void closingDuringAMoveClosesEveryStageThatWasGivenATask() throws Exception {
        stages.run(() -> {
            stages.joins = Promise.promise().future();
            served.tryOn(stages.pipeline(2, 1, 3));
            served.tryOn(stages.pipeline(3, 1, 4));
            stages.closed.clear();
            served.close(ErrorCode.LOST, "it is over");
            assertEquals(
                    IntStream.rangeClosed(1, 4).mapToObj(ScriptedStages::node).collect(Collectors.toSet()),
                    stages.closed);
        });
    }

    @Test
    void prefixesAreKeptAgainOnceNothingOfTheOtherOrderRuns() throws Exception {
        Client client = stages.on(() -> {
            submit(1, 2, "");
            stages.order = "gpu";
            served.tryOn(stages.pipeline(2, 3, 4));
            stages.answer(served);
            return submit(2, 300, "");
        });
        assertNotNull(stages.prefixQuestions.poll(30, TimeUnit.SECONDS), "the nodes are asked to restore it");
        stages.run(() -> stages.answer(served));
        assertEquals(WHOLE, client.heard);
        assertNotNull(stages.prefixQuestions.poll(30, TimeUnit.SECONDS), "the nodes are asked to keep it");
    }
}
