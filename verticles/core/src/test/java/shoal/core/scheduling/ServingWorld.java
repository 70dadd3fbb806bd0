package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.base.PictureSpan;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.DraftedTokens;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.draft.Proposal;
import shoal.core.failover.Journal;
import shoal.core.prefix.PageHashes;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.EngineSettings;
import shoal.core.serving.KvMover;
import shoal.core.serving.PlainSurroundings;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.core.serving.RequestFeature;
import shoal.testkit.cluster.HashModel;
import shoal.testkit.cluster.StageModel;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** The real {@link Engine} over stages whose times and faults a test sets, and a network that may lose, double and reorder frames. */
final class ServingWorld extends PlainSurroundings {
    private static final long NUMBER = 7;
    final Simulation simulation;
    final RandomGenerator random;
    final Scheduler scheduler;
    final Map<Long, Answer> answers = new HashMap<>();
    final List<Integer> batchSizes = new ArrayList<>();
    int pages = 1 << 20;

    /** The pages that a snapshot takes; 0 for a model that needs none. */
    int snapshotPages;

    /** What the draft block takes for one guess; 0 for a model without one. */
    int guessMicros;

    /** Whether requests want drafts. */
    boolean drafts = true;
    /** Whether lookup finds tokens. */
    boolean looksUp;

    int frameTokens = BatchHead.MAX_TOKENS;

    /** Whether a stage must not see token ids. */
    boolean hasStrangers;

    /** The most slices of guesses that were on their way at once. */
    int mostAhead;

    /** Drafted tokens whose ids all stages were told. */
    int shownDrafts;

    private int draftMicros;
    private long draftBusyUntil;

    /** Those of the next request. */
    List<PictureSpan> pictures = List.of();

    int fixedMicros = 1000;
    int tokenMicros = 100;

    /** What a token costs a stage for each position before it. */
    double attentionMicros;

    /** A stage takes longer by up to this share. */
    double noise;

    int hopMicros = 100;

    /** How long one token's activation occupies the link between two stages. */
    int activationMicros;

    double loss;
    double rightGuesses = 0.7;

    /** By session, for those that differ from {@link #rightGuesses}. */
    final Map<Long, Double> rightGuessesOf = new HashMap<>();

    double doubled;
    double reordered;
    long logBytes = 1 << 20;

    /** Share of the pages of a machine that dies of which its successor has copies. */
    double copies;

    /** How often a copy is gone when it is wanted. */
    double copiesLost;

    long copyNanos = 1000;

    /** Who takes over has no weights yet: so long at most it takes work, and computes none of it. */
    int comingMillis;

    /** Whether stages are said to have been tried already. */
    boolean tried;

    Set<Integer> endTokens = Set.of(HashModel.END);
    /** Whether the stages write prompts to their disks. */
    boolean keepsPrefixes;

    private final Map<Map.Entry<String, List<Integer>>, List<List<Long>>> files = new HashMap<>();

    int recoveries;
    int mostUnderWay;
    long prefillTokens;
    int slowStages;
    int longestStageMicros;

    private final Set<Integer> endsOfNextRequest = new HashSet<>();
    private final int stages;
    private final List<NodeId> ids;
    private final SimMachine<EngineInput, EngineEffect> driver;
    private final StageModel[] machines;
    private final long[] busyUntil;
    private final long[] sendsUntil;
    private final Map<String, Long> lastArrival = new HashMap<>();
    private final Set<Integer> underWay = new HashSet<>();
    private Epoch epoch = Epoch.FIRST;
    private final Map<Long, List<Integer>> expected = new HashMap<>();
    private final List<StageModel> everyMachine = new ArrayList<>();
    private final Map<Integer, BatchHead> heads = new HashMap<>();
    private boolean recovering;
    private boolean proven;
    private boolean hearsBarrier;

    /** What came of a request. */
    static final class Answer {
        final SchedulerRequest request;
        final List<Integer> tokens = new ArrayList<>();
        final List<Long> times = new ArrayList<>();
        String end = "";
        long endNanos;
        int cached;
        final List<Float> scores = new ArrayList<>();

        Answer(SchedulerRequest request) {
            this.request = request;
        }

        boolean isOver() {
            return !end.isEmpty();
        }
    }

    ServingWorld(long seed, int stages, Scheduler.Settings settings) {
        this.stages = stages;
        ids = IntStream.range(0, stages).mapToObj(PlainSurroundings::id).toList();
        simulation = Simulation.of(seed);
        random = simulation.random("world", 0);
        var engine = new Engine(
                NUMBER,
                settings(endsOfNextRequest, settings, new EngineSettings.Auditing(false, 8, false)),
                this,
                new Journal(),
                () -> 1,
                0);
        scheduler = engine.load().scheduler();
        driver = simulation.drive(engine, new EngineInput.Tick(), this::carryOut);
        machines = new StageModel[stages];
        busyUntil = new long[stages];
        sendsUntil = new long[stages];
    }

    static Scheduler.Settings settings(int maxActive, int maxKept) {
        return new Scheduler.Settings(1, maxActive, 1000, maxKept, Duration.ofSeconds(60));
    }

    @Override
    public @Nullable Proposal lookUp(int[] text, int size) {
        int[] next = looksUp ? draft(Arrays.copyOf(text, size), 1) : new int[0];
        return next.length == 0 ? null : new Proposal(next[0], Proposal.Source.LOOKUP);
    }

    /** What the model will say, but for some tokens. */
    private int[] draft(int[] tokens, int most) {
        for (Answer answer : answers.values()) {
            List<Integer> prompt = answer.request.tokens();
            boolean isIts = tokens.length >= prompt.size();
            for (int i = 0; isIts && i < prompt.size(); i++) {
                isIts = prompt.get(i) == tokens[i];
            }
            if (isIts) {
                List<Integer> said = expected.computeIfAbsent(
                        answer.request.session(), _ -> ServingWorld.undisturbed(answer.request, stages));
                int from = Math.min(said.size(), tokens.length - prompt.size());
                return said.subList(from, Math.min(said.size(), from + most)).stream()
                        .mapToInt(token -> guess(answer, token))
                        .toArray();
            }
        }
        return new int[0];
    }

    private int guess(Answer answer, int token) {
        return random.nextDouble() < rightGuessesOf.getOrDefault(answer.request.session(), rightGuesses) ? token : 1;
    }

    /** Adds a draft model that takes so long for each guess. */
    void draftModel(int micros) {
        draftMicros = micros;
        scheduler.withDraftModel();
    }

    private void guessLater(SchedulerEffect.Draft wish) {
        Answer answer = answers.get(wish.session());
        List<Integer> said =
                expected.computeIfAbsent(wish.session(), _ -> ServingWorld.undisturbed(answer.request, stages));
        int from = Math.min(said.size(), wish.tokens().size() - answer.request.promptSize());
        List<Proposal> guesses = said.subList(from, Math.min(said.size(), from + wish.most())).stream()
                .map(token -> new Proposal(guess(answer, token), Proposal.Source.MODEL))
                .toList();
        draftBusyUntil = Math.max(draftBusyUntil, simulation.nowNanos()) + 1000L * draftMicros * wish.most();
        simulation.at(
                draftBusyUntil,
                () -> driver.feed(new EngineInput.Drafted(
                        NUMBER, new SchedulerInput.Proposed(wish.session(), wish.line(), guesses))));
    }

    /** The second of four stages has attention layers only. */
    private StageModel machine(int slot) {
        var machine = new StageModel(new LayerRange(slot, slot), slot == stages - 1, logBytes);
        machine.recurrent = snapshotPages > 0 && (slot != 1 || stages < 4);
        everyMachine.add(machine);
        return machine;
    }

    int refusals() {
        return everyMachine.stream().mapToInt(machine -> machine.refusals).sum();
    }

    /** Adds what the last stage's draft block would. */
    private BatchFrame.TokensSampled withGuesses(BatchFrame.TokensSampled result) {
        var guesses = new ArrayList<DraftedTokens>();
        for (Slice slice : heads.get(result.microBatch()).slices()) {
            if (slice.guesses() > 0) {
                Answer answer = answers.get(slice.session());
                int[] tokens = Stream.of(
                                answer.request.tokens().stream(),
                                answer.tokens.stream(),
                                result.tokens().stream()
                                        .filter(token -> token.session() == slice.session())
                                        .map(SessionToken::token))
                        .flatMapToInt(part -> part.mapToInt(Integer::intValue))
                        .toArray();
                int[] guessed = Arrays.copyOf(draft(tokens, slice.guesses()), slice.guesses());
                guesses.add(new DraftedTokens(
                        slice.session(), Arrays.stream(guessed).boxed().toList()));
            }
        }
        return new BatchFrame.TokensSampled(
                result.pipeline(), result.epoch(), result.microBatch(), result.busyMicros(), result.tokens(), guesses);
    }

    /** All stages come up. */
    void start() {
        hasStrangers &= stages > 2; // The first and the last stage see token ids.
        for (int slot = 0; slot < stages; slot++) {
            machines[slot] = machine(slot);
        }
        join(all(), Map.of());
    }

    /** Micro-batches that did not come back yet. */
    int underWay() {
        return underWay.size();
    }

    Set<Integer> all() {
        var slots = new TreeSet<Integer>();
        for (int slot = 0; slot < stages; slot++) {
            slots.add(slot);
        }
        return slots;
    }

    Answer submit(long session, List<Integer> prompt, int maxTokens, boolean looksBack, String user) {
        return submit(session, prompt, maxTokens, looksBack, user, false);
    }

    Answer submit(long session, List<Integer> prompt, int maxTokens, boolean looksBack, String user, boolean scored) {
        Sampling sampling =
                looksBack ? Sampling.GREEDY.withPenalties(new Sampling.Penalties(64, 1.5f, 0, 0)) : Sampling.GREEDY;
        var request = new SchedulerRequest(
                session,
                prompt,
                prompt.size(),
                SamplingState.START,
                maxTokens,
                endTokens,
                sampling,
                1000,
                user,
                scored,
                true,
                pictures);
        var answer = new Answer(request);
        answers.put(session, answer);
        endsOfNextRequest.retainAll(endTokens);
        endsOfNextRequest.addAll(endTokens);
        var features = EnumSet.of(RequestFeature.DRAFTS, RequestFeature.PROMPT_SCORES);
        features.removeIf(feature -> !(feature == RequestFeature.DRAFTS ? drafts : scored));
        driver.feed(new EngineInput.Submit(new Request(
                session,
                user,
                Request.Audience.STREAM,
                features,
                prompt,
                maxTokens,
                sampling,
                pictures,
                Progress.NONE,
                null,
                List.of())));
        if (!pictures.isEmpty()) {
            driver.feed(new EngineInput.ImagesEncoded(session, (_, _, _) -> {}));
        }
        return answer;
    }

    StageModel lastStage() {
        return machines[stages - 1];
    }

    void cancel(long session) {
        driver.feed(new EngineInput.Abort(session, ErrorCode.CANCELLED, "its client has gone"));
    }

    void dropCache() {
        driver.feed(new EngineInput.DropCache());
    }

    void enough(long session) {
        driver.feed(new EngineInput.Enough(session, answers.get(session).tokens.size()));
    }

    boolean allOver() {
        return answers.values().stream().allMatch(Answer::isOver);
    }

    List<Integer> randomPrompt(int size) {
        var prompt = new ArrayList<Integer>();
        for (int i = 0; i < size; i++) {
            prompt.add(1 + random.nextInt(HashModel.VOCABULARY - 1));
        }
        return prompt;
    }

    /** Machines die; that is noticed after a while, and others take over. */
    void kill(Set<Integer> slots) {
        for (int slot : slots) {
            machines[slot].alive = false;
        }
        simulation.after(Duration.ofMillis(5 + random.nextInt(50)), () -> recover("a machine is gone"));
    }

    private void recover(String message) {
        if (recovering) {
            return;
        }
        recovering = true;
        proven = false;
        recoveries++;
        driver.feed(new EngineInput.Suspend(message));
        simulation.after(Duration.ofMillis(1 + random.nextInt(300)), () -> {
            var fresh = new TreeSet<Integer>();
            var held = new HashMap<Integer, CopiedPages>();
            for (int slot = 0; slot < stages; slot++) {
                if (!machines[slot].alive) {
                    var successor = machine(slot);
                    held.put(slot, copies(machines[slot], successor));
                    machines[slot] = successor;
                    busyUntil[slot] = simulation.nowNanos() + 1_000_000L * random.nextInt(comingMillis + 1);
                    fresh.add(slot);
                }
            }
            recovering = false;
            join(fresh, held);
        });
    }

    /** What the successor was sent in time, page by page and in order; it tells of some that it does not have any more. */
    private CopiedPages copies(StageModel dead, StageModel successor) {
        var held = new HashMap<Long, List<Long>>();
        var told = new HashMap<Long, Integer>();
        dead.copy().forEach((session, inputs) -> {
            int pages = 0;
            while (pages < inputs.size() / KvPagePool.PAGE_POSITIONS && random.nextDouble() < copies) {
                pages++;
            }
            if (pages > 0) {
                pages = dead.recurrent ? inputs.size() / KvPagePool.PAGE_POSITIONS : pages;
                told.put(session, pages * KvPagePool.PAGE_POSITIONS);
                if (random.nextDouble() >= copiesLost) {
                    held.put(session, inputs.subList(0, pages * KvPagePool.PAGE_POSITIONS));
                }
            }
        });
        successor.shelf = held;
        return new CopiedPages(told, copyNanos);
    }

    private void join(Set<Integer> fresh, Map<Integer, CopiedPages> held) {
        epoch = epoch.next();
        underWay.clear();
        for (StageModel machine : machines) {
            machine.join(epoch);
        }
        var accepted = new ArrayList<Result.TaskAccepted>();
        for (int slot = 0; slot < stages; slot++) {
            CopiedPages copied = held.getOrDefault(slot, CopiedPages.NONE);
            accepted.add(new Result.TaskAccepted(
                    NUMBER,
                    slot,
                    true,
                    pages,
                    fresh.contains(slot),
                    "cpu",
                    0,
                    new Result.HeldCopies(copied.positions(), copied.nanosPerPosition()),
                    Math.clamp((long) pages * PageHashes.PAGE_POSITIONS, 1, Integer.MAX_VALUE),
                    machines[slot].recurrent ? snapshotPages : 0,
                    guessMicros > 0));
        }
        driver.feed(new EngineInput.Move(pipeline(epoch, IntStream.range(0, stages)), tried));
        driver.feed(new EngineInput.Joined(NUMBER, epoch, accepted));
    }

    @Override
    public boolean trusts(NodeId node) {
        return !hasStrangers || !node.equals(id(1));
    }

    @Override
    public int rowWidth(int layer) {
        return BatchFrame.Activation.MAX_VALUES_BYTES / Float.BYTES / frameTokens;
    }

    private void carryOut(EngineEffect effect) {
        switch (meaning(effect)) {
            case EngineEffect.Send(long _, Epoch _, NodeId node, Frame frame) -> {
                if (frame instanceof BatchFrame.TokenBatch(BatchHead head, List<Integer> tokens)) {
                    sent(head, tokens.size());
                } else if (frame instanceof BatchFrame.Replay(BatchHead head)) {
                    sent(head, 0);
                }
                toStage(-1, ids.indexOf(node), frame);
            }
            case EngineEffect.Tell(long request, RequestEvent event) -> hear(request, event);
            case EngineEffect.Draft(long _, SchedulerEffect.Draft wish, int _, var _, var _) -> guessLater(wish);
            case KvMover.KeepPrefix(KvMover.Prefix prefix, var _)
            when keepsPrefixes ->
                files.put(
                        Map.entry(prefix.scope(), prefix.prompt()),
                        Stream.of(machines)
                                .map(machine -> machine.cache(
                                        prefix.session(), (prefix.prompt().size() - 1) / 16 * 16))
                                .toList());
            case KvMover.Restore wish -> {
                KvMover.Prefix prefix = wish.prefix();
                List<List<Long>> file = files.getOrDefault(Map.entry(prefix.scope(), prefix.prompt()), List.of());
                IntStream.range(0, file.size())
                        .forEach(slot -> machines[slot].restore(prefix.session(), file.get(slot)));
                driver.feed(mover(NUMBER)
                        .restored(
                                prefix.session(),
                                file.isEmpty() ? 0 : file.getFirst().size(),
                                false));
            }
            case EngineEffect.Slow _ -> slowStages++;
            case EngineEffect.Proven(Epoch of) -> {
                assertEquals(epoch, of);
                proven = true;
            }
            case EngineEffect.Trouble(Epoch _, String message) -> recover(message);
            default -> {}
        }
    }

    private void hear(long session, RequestEvent event) {
        Answer answer = answers.get(session);
        switch (event) {
            case RequestEvent.PromptPrefilled read -> {
                assertEquals(List.of(), answer.tokens, "tokens before the prompt was read");
                answer.cached = read.cached();
                read.scores().forEach(score -> answer.scores.add(score.logProbability()));
            }
            case RequestEvent.Token token -> {
                assertEquals("", answer.end, "a token after the end of " + session);
                answer.tokens.add(token.token().id());
                answer.times.add(simulation.nowNanos());
            }
            case RequestEvent.Finished whole -> end(session, whole.reason().name());
            case RequestEvent.Failed(ErrorCode code, String message) -> end(session, code + ": " + message);
            default -> {}
        }
    }

    private void sent(BatchHead head, int tokens) {
        underWay.add(head.number());
        heads.put(head.number(), head);
        assertTrue(head.tokenCount() <= frameTokens || stages == 1, "a frame is too large");
        mostUnderWay = Math.max(mostUnderWay, underWay.size());
        mostAhead = Math.max(mostAhead, (int) underWay.stream()
                .filter(number -> heads.get(number).slices().getFirst().unverified() > 0)
                .count());
        Set<Long> named = new HashSet<>();
        for (Slice slice : head.slices()) {
            assertTrue(named.add(slice.session()), "a sequence is twice in a micro-batch");
            assertTrue(snapshotPages > 0 || slice.snapshots().isEmpty(), "no stage keeps states");
            assertTrue(guessMicros > 0 || slice.guesses() == 0, "the model has no draft block");
            shownDrafts += (int) slice.drafted().stream()
                    .filter(token -> token != Slice.HIDDEN)
                    .count();
            Answer answer = answers.get(slice.session());
            // With strangers, work that was dispatched in time may still wait for a barrier.
            assertTrue(answer == null || !answer.isOver() || hearsBarrier, "work for a generation that is over");
            for (PictureSpan span : answer == null ? List.<PictureSpan>of() : answer.request.pictures()) {
                assertTrue(slice.end() <= span.first() || slice.end() >= span.end(), () -> slice + " cuts " + span);
            }
        }
        if (tokens > 0 && proven) {
            batchSizes.add(tokens);
            prefillTokens += tokens;
        }
    }

    private void end(long session, String how) {
        Answer answer = answers.get(session);
        assertEquals("", answer.end, "a second end of " + session);
        if (answer.request.scorePrompt() && (how.equals("EOS") || !answer.tokens.isEmpty())) {
            assertEquals(HashModel.scores(answer.request.tokens(), stages), answer.scores, "scores of " + session);
        }
        answer.end = how;
        answer.endNanos = simulation.nowNanos();
    }

    private void toStage(int from, int slot, Frame frame) {
        StageModel machine = machines[slot];
        Consumer<Frame> back = result -> toCoordinator(slot, result);
        Epoch now = epoch;
        send(
                from,
                slot,
                () -> {
                    if (!machine.alive) {
                        return;
                    }
                    if (frame instanceof BatchFrame.Barrier) {
                        back.accept(frame);
                        return;
                    }
                    if (!(frame instanceof BatchFrame.TokenBatch || frame instanceof BatchFrame.Activation)) {
                        machine.take(frame, 0, next -> toStage(slot, slot + 1, next), back);
                        return;
                    }
                    int micros = micros(
                            frame instanceof BatchFrame.TokenBatch batch
                                    ? batch.head()
                                    : ((BatchFrame.Activation) frame).head());
                    longestStageMicros = Math.max(longestStageMicros, micros);
                    busyUntil[slot] = Math.max(busyUntil[slot], simulation.nowNanos()) + 1000L * micros;
                    simulation.at(busyUntil[slot], () -> {
                        if (machine.alive) {
                            machine.take(frame, micros, next -> overLink(slot, next), back);
                        }
                    });
                },
                now);
    }

    private void overLink(int from, Frame frame) {
        if (activationMicros == 0 || !(frame instanceof BatchFrame.Activation activation)) {
            toStage(from, from + 1, frame);
            return;
        }
        long nanos = 1000L * activationMicros * activation.head().tokenCount();
        sendsUntil[from] = Math.max(sendsUntil[from], simulation.nowNanos()) + nanos;
        simulation.at(sendsUntil[from], () -> toStage(from, from + 1, frame));
    }

    private int micros(BatchHead head) {
        double micros = fixedMicros;
        for (Slice slice : head.slices()) {
            micros += head.stage() == stages - 1 ? slice.guesses() * guessMicros : 0;
            micros += slice.tokenCount() * (tokenMicros + attentionMicros * (slice.firstPosition() + slice.end()) / 2);
        }
        return (int) (noise == 0 ? micros : micros * (1 + random.nextDouble(noise)));
    }

    private void toCoordinator(int slot, Frame frame) {
        send(
                stages,
                -1,
                () -> {
                    if (frame instanceof BatchFrame.TokensSampled result) {
                        underWay.remove(result.microBatch());
                    } else if (frame instanceof BatchFrame.StageFailed failure) {
                        underWay.remove(failure.microBatch());
                    }
                    hearsBarrier = frame instanceof BatchFrame.Barrier;
                    driver.feed(new EngineInput.Heard(
                            ids.get(slot),
                            frame instanceof BatchFrame.TokensSampled result
                                    ? withGuesses(result)
                                    : (FromStage) frame));
                    hearsBarrier = false;
                },
                epoch);
    }

    private void send(int from, int to, Runnable arrive, Epoch sentIn) {
        int copies = random.nextDouble() < loss ? 0 : random.nextDouble() < doubled ? 2 : 1;
        for (int copy = 0; copy < copies; copy++) {
            long at = simulation.nowNanos() + 1000L * (hopMicros + random.nextInt(hopMicros));
            if (random.nextDouble() < reordered) {
                at += 1_000_000L * random.nextInt(30);
            } else {
                String way = from + ">" + to;
                at = Math.max(at, lastArrival.getOrDefault(way, 0L));
                lastArrival.put(way, at);
            }
            simulation.at(at, arrive);
        }
    }

    long busyNanos(int slot) {
        return 1000 * scheduler.load().busyMicros(slot);
    }

    /** Every answer is what it would have been without any trouble, and nothing is left behind. */
    void check(String about) {
        simulation.runFor(Duration.ofSeconds(5)); // what is under way arrives
        for (Answer answer : answers.values()) {
            List<Integer> expected = ServingWorld.undisturbed(answer.request, stages);
            boolean wasWhole = answer.end.equals("LENGTH") || answer.end.equals("EOS");
            assertEquals(
                    wasWhole ? expected : expected.subList(0, Math.min(expected.size(), answer.tokens.size())),
                    answer.tokens,
                    about + ", session " + answer.request.session() + " ended " + answer.end);
        }
        assertEquals(0, scheduler.size(), about);
        int kept = scheduler.kept();
        assertTrue(kept > 0 || scheduler.pagesUsed() + scheduler.statesUsed() == 0, about + ": pages are left");
        for (StageModel machine : machines) {
            assertTrue(
                    machine.sessions().size() <= kept,
                    about + ": a stage holds " + machine.sessions() + ", kept are " + kept);
        }
    }

    void runUntil(BooleanSupplier condition) {
        simulation.runUntil(condition, Duration.ofHours(3));
    }

    static List<Integer> undisturbed(SchedulerRequest request, int stages) {
        int most = request.maxTokens() - (request.tokens().size() - request.promptSize());
        return HashModel.undisturbed(request.tokens(), _ -> 0, most, request.endTokens(), request.sampling(), stages);
    }
}
