package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StopReason;
import shoal.core.failover.Journal;
import shoal.core.serving.AnswerOwner;
import shoal.core.serving.AnswerOwner.Effect;
import shoal.core.serving.AnswerOwner.Input;
import shoal.core.serving.Coordinator;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.core.serving.RequestFeature;
import shoal.core.serving.ResumePoints;
import shoal.testkit.cluster.SimStreams.End;

/** One client's answer: the real {@link AnswerOwner} at the client's machine, its attempts at coordinators, and what the client checks. */
final class SimAnswer {
    /** Long prompts begin alike for so many tokens, which are whole pages. */
    static final int SHARED_TOKENS = 288;

    final SimHost door;
    final List<Integer> prompt;

    /** What the model says if nothing happens. */
    final List<Integer> expected;

    /** The longest time that the client has waited for a token after its first. An answer with a receipt is generated anew, and does not count. */
    long longestPauseNanos;

    /** A crowd's answers are preempted for other users', so their pauses say nothing about a failover. */
    boolean isOfCrowd;

    Runnable onEnd = () -> {};

    private final Cluster cluster;
    private final SimProcess process;
    private final String name;
    private final Sampling sampling;
    private final Request.Audience audience;
    private final Set<RequestFeature> features = EnumSet.noneOf(RequestFeature.class);
    private final List<PictureSpan> images;
    private final boolean resumable;
    private final int maxTokens;

    /** The client's stop text appears with so many tokens. */
    private final int stopsAt;

    private final Consumer<Input<RequestEvent>> owner;
    private final List<Integer> received = new ArrayList<>();
    private @Nullable End attempt;
    private Runnable release = () -> {};
    private long lastTokenNanos;
    private boolean isAccepted;
    private boolean over;

    SimAnswer(SimHost door, String name, int maxTokens) {
        this.door = door;
        this.name = name;
        this.maxTokens = maxTokens;
        cluster = door.cluster;
        process = door.process();
        RandomGenerator random = cluster.asking;
        Scenario scenario = cluster.scenario;
        var tokens = new ArrayList<Integer>();
        if (scenario.has(Scenario.Trait.PREFIXES) || random.nextInt(8) == 0) {
            IntStream.range(0, SHARED_TOKENS).forEach(position -> tokens.add(1 + position % 7));
        }
        int length = cluster.sizes.isReal()
                ? Math.min(
                        random.nextInt(8, cluster.sizes.longestPrompt()), cluster.context() - maxTokens - tokens.size())
                : random.nextInt(8, 40);
        random.ints(Math.max(8, length), 1, HashModel.VOCABULARY).forEach(tokens::add);
        cluster.continueEarlier(tokens);
        prompt = List.copyOf(tokens);
        cluster.kv.asked(prompt);
        images = scenario.has(Scenario.Trait.IMAGES) && random.nextBoolean()
                ? List.of(new PictureSpan(
                        2, 5, Hash256.sha256(new byte[] {(byte) random.nextInt(2)}), random.nextBoolean()))
                : List.of();
        Sampling seeded = Sampling.GREEDY.withSeed(random.nextLong());
        sampling = random.nextInt(4) == 0 ? seeded.withPenalties(new Sampling.Penalties(-1, 1.1f, 0, 0)) : seeded;
        audience = random.nextInt(4) == 0 ? Request.Audience.WHOLE : Request.Audience.STREAM;
        resumable = random.nextBoolean();
        if (scenario.has(Scenario.Trait.DRAFTS) || scenario.has(Scenario.Trait.DRAFT_MODEL)) {
            features.add(RequestFeature.DRAFTS);
        }
        if (random.nextInt(8) == 0 && !cluster.sizes.isReal()) {
            features.add(RequestFeature.RECEIPT);
        }
        stopsAt = random.nextInt(4) == 0 ? random.nextInt(1, maxTokens + 1) : Integer.MAX_VALUE;
        expected = HashModel.undisturbed(
                prompt,
                this::imageAt,
                Math.min(maxTokens, stopsAt),
                Set.of(HashModel.END),
                sampling,
                cluster.sizes.layers());
        owner = process.drive(new AnswerOwner<>(), new Input.Tick<>(), this::carryOut);
    }

    /** Whether the machine has a door.  */
    static boolean mayAsk(SimHost door) {
        return door.process().runs() && !door.spec.isRole() && !door.spec.stranger();
    }

    private int imageAt(int position) {
        return images.stream()
                .filter(image -> image.first() <= position && position < image.end())
                .mapToInt(image -> 100 + Math.floorMod(image.content().hashCode(), 1000))
                .sum();
    }

    void begin() {
        door.tell("asks for " + name + ": " + prompt.size() + " + " + expected.size() + " tokens, " + audience + " "
                + features + (images.isEmpty() ? "" : ", an image"));
        discover();
        if (cluster.models.machines.get(door) instanceof SimModelLifecycle machine) {
            release = machine.route(first -> owner.accept(new Input.Begin<>(first)));
        } else {
            owner.accept(new Input.Begin<>(null));
        }
    }

    private void discover() {
        owner.accept(new Input.Known<>(cluster.model.coordinatorsKnownTo(door).stream()
                .map(host -> host.id)
                .toList()));
    }

    void cancel() {
        if (!over) {
            over = true;
            release.run();
            onEnd.run();
            door.tell("cancels " + name);
            owner.accept(new Input.Cancel<>());
        }
    }

    /** An answer whose own machine has died is over too. */
    boolean isOver() {
        return over || process.isDead();
    }

    /** An answer with images, or whose bits may change on its way, is not always in the journal. */
    private boolean isKeptForItsClient() {
        return resumable && images.isEmpty() && cluster.scenario.isExact();
    }

    /**
     * A client whose machine has died may fetch its answer from the leader's journal, which must go on from what it has. Only where machines compute other bits may it be refused.
     *
     * @param isOnlyLoss whether nothing else has happened, so that the journal must have all that the client has
     */
    void fetchFrom(Coordinator leader, boolean isOnlyLoss) {
        if (over) {
            return;
        }
        List<Integer> told = leader.resumable(name) instanceof Journal.Answer answer
                ? leader.progressOf(answer, (_, _) -> true).tokens().stream()
                        .map(ChosenToken::id)
                        .toList()
                : List.of();
        door.tell("is dead, and its client finds " + told.size() + " tokens of " + name + " in the journal");
        int common = Math.min(told.size(), received.size());
        var heard = new ResumePoints();
        var kept = new ResumePoints();
        long last = -1;
        for (int i = 0; i < common; i++) {
            last = heard.add(received.get(i) + " ");
            kept.add(told.get(i) + " ");
        }
        boolean isRefused = kept.contradict(last, false);
        Violation.unless(
                isRefused
                        ? !cluster.scenario.isExact()
                        : told.subList(0, common).equals(received.subList(0, common)),
                "the journal has other tokens of " + name + " than its client");
        Violation.unless(
                common == received.size() || !isOnlyLoss || !isKeptForItsClient(),
                "the journal lacks tokens of " + name + " that its client has");
    }

    @Override
    public String toString() {
        return name;
    }

    private void carryOut(Effect<RequestEvent> effect) {
        switch (effect) {
            case Effect.Start<RequestEvent>(int number, NodeId id, Progress progress) -> {
                SimHost at = cluster.host(id);
                door.tell("gives " + name + " to " + at + " after "
                        + progress.tokens().size() + " tokens");
                attempt = cluster.model
                        .open(door, at)
                        .onClose(() -> owner.accept(new Input.Broken<>(number, "the stream broke")));
                attempt.send(far -> {
                    if (cluster.model.coordinator(at) == null) {
                        far.close();
                    } else {
                        new Attempt(at, far, number, progress).begin();
                    }
                });
            }
            case Effect.Stop<RequestEvent> _ -> Objects.requireNonNull(attempt).close();
            case Effect.Ask<RequestEvent>(NodeId id) -> {
                SimHost at = cluster.host(id);
                var none = new Input.Replied<RequestEvent>(id, null, "");
                cluster.model.<Input<RequestEvent>>ask(
                        door,
                        at,
                        reply -> reply.accept(
                                cluster.model.coordinator(at) instanceof SimCoordinator there
                                        ? new Input.Replied<>(
                                                id,
                                                there.state.duty(at.process().nowNanos()),
                                                there.state.whyNotReady())
                                        : none),
                        replied -> owner.accept(replied == null ? none : replied));
            }
            case Effect.Discover<RequestEvent>() -> discover();
            case Effect.Deliver<RequestEvent>(RequestEvent event) -> receive((RequestEvent.Token) event);
            case Effect.End<RequestEvent>(RequestEvent event) -> end(event);
            case Effect.Fail<RequestEvent>(String why) -> end(new RequestEvent.Failed(ErrorCode.NOT_READY, why));
        }
    }

    private void receive(RequestEvent.Token token) {
        int index = received.size();
        received.add(token.token().id());
        if (over || token.index() != index) {
            throw new Violation(
                    name + " gets token " + token.index() + (over ? " after its end" : " in place of " + index));
        }
        if (claimsTheUsualBits(token.provenance())
                && (index >= expected.size()
                        || expected.get(index) != token.token().id())) {
            throw new Violation("token " + index + " of " + name + " is not the undisturbed one");
        }
        long now = cluster.simulation.nowNanos();
        longestPauseNanos = index == 0 || features.contains(RequestFeature.RECEIPT)
                ? 0
                : Math.max(longestPauseNanos, now - lastTokenNanos);
        lastTokenNanos = now;
    }

    private boolean claimsTheUsualBits(Provenance provenance) {
        boolean usual = provenance.exact() && provenance.order().equals(Scenario.Host.USUAL_ORDER);
        if (!usual) {
            cluster.reach(
                    cluster.scenario.has(Scenario.Trait.OTHER_ORDERS)
                            ? Scenario.Trait.OTHER_ORDERS
                            : Scenario.Trait.GROUPS);
        }
        Violation.unless(
                usual || !cluster.scenario.isExact(), "an answer counts as inexact, though all nodes compute alike");
        return usual;
    }

    private void end(RequestEvent last) {
        Violation.unless(!over, name + " ends twice");
        over = true;
        release.run();
        onEnd.run();
        if (attempt != null) {
            attempt.close();
        }
        if (last instanceof RequestEvent.Finished whole) {
            door.tell("has all of " + name);
            if (!images.isEmpty()) {
                cluster.reach(Scenario.Trait.IMAGES);
            }
            // An answer ends where it has filled the context that the remaining machines hold.
            boolean isFull = whole.reason() == StopReason.LENGTH && cluster.sizes.isReal() && isTooLong();
            Violation.unless(
                    !claimsTheUsualBits(whole.provenance()) || received.equals(expected) || isFull,
                    name + " ends too early");
        } else if (last instanceof RequestEvent.Failed failed) {
            // What was signed, audited or journalled cannot go on in other bits.
            boolean isChecked = cluster.scenario.audits() || features.contains(RequestFeature.RECEIPT);
            boolean isGivenUp = failed.code() == ErrorCode.LOST || failed.code() == ErrorCode.INTERNAL && isChecked;
            Violation.unless(
                    (resumable || isChecked) && !cluster.scenario.isExact() && isGivenUp
                            || failed.code() == ErrorCode.CONTEXT
                                    && cluster.sizes.isReal()
                                    && (!isAccepted || isTooLong()),
                    name + " fails: " + failed.message());
            door.tell("loses " + name + ": " + failed.message());
        }
    }

    /** Shorter contexts are planned in steps, so one that fits barely may not. */
    private boolean isTooLong() {
        return !cluster.sizes.fitOn(cluster.faults.remaining().map(SimHost::hardware), prompt.size() + maxTokens + 64);
    }

    /** The coordinator's side of the answer. */
    private final class Attempt {
        private final SimHost at;
        private final End stream;
        private final int number;
        private final Progress progress;
        private final long id;
        private int told;

        Attempt(SimHost at, End stream, int number, Progress progress) {
            this.at = at;
            this.stream = stream;
            this.number = number;
            this.progress = progress;
            id = at.coordinator().nextId();
            told = progress.tokens().size();
        }

        void begin() {
            SimCoordinator coordinator = at.coordinator();
            JournalFrame.JournalBegun begun = resumable
                    ? new JournalFrame.JournalBegun(
                            name, "{}", "", prompt, maxTokens, sampling, List.of(), false, "NONE", "{}")
                    : null;
            stream.onClose(
                    () -> coordinator.feed(new EngineInput.Abort(id, ErrorCode.CANCELLED, "its client has gone")));
            int most = told == stopsAt ? told : maxTokens;
            coordinator.submit(
                    new Request(
                            id,
                            door.toString(),
                            audience,
                            features,
                            prompt,
                            most,
                            sampling,
                            images,
                            progress,
                            begun,
                            List.of()),
                    this::hear);
            if (!images.isEmpty()) {
                at.process()
                        .after(
                                40,
                                () -> coordinator.feed(new EngineInput.ImagesEncoded(
                                        id,
                                        (from, to, sink) -> IntStream.range(from, to)
                                                .filter(position -> imageAt(position) != 0)
                                                .forEach(position ->
                                                        sink.accept(position, 1, new float[] {imageAt(position)})))));
            }
        }

        private void hear(RequestEvent event) {
            switch (event) {
                case RequestEvent.Accepted _ -> isAccepted = true;
                case RequestEvent.Token token
                when told < stopsAt -> {
                    if (isKeptForItsClient() && at.coordinator().isJournalled(name, id)) {
                        at.coordinator()
                                .journals
                                .requireCopies(name, told, token.token().id());
                    }
                    tell(new Input.Token<>(number, told, token.token(), token.provenance(), token));
                    if (++told == stopsAt) {
                        at.coordinator().feed(new EngineInput.Enough(id, told));
                    }
                }
                case RequestEvent.Failed failed
                when failed.code() == ErrorCode.NOT_READY -> tell(new Input.Broken<>(number, failed.message()));
                case RequestEvent.End end ->
                    tell(new Input.Ended<>(number, end instanceof RequestEvent.Finished ? told : -1, end));
                default -> {}
            }
        }

        private void tell(Input<RequestEvent> news) {
            stream.send(_ -> owner.accept(news));
        }
    }
}
