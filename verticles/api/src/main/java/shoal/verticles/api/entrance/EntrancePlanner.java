package shoal.verticles.api.entrance;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.StateMachine;
import shoal.verticles.config.Profile;
import shoal.verticles.identity.SwarmCertificates;
import shoal.verticles.lan.NameResponder;

/**
 * Keeps a process's listeners, certificates and names in step with its people, its address and its settings. Whatever has changed, it takes
 * one turn through the {@link Step}s, and turns do not overlap. Without people and without {@code api.certFile} it reads and opens nothing.
 */
final class EntrancePlanner implements StateMachine<EntranceInput, EntranceEffect> {
    /** Between the turns that nothing calls for. They renew certificates, and try again what has failed. */
    static final Duration REST = Duration.ofSeconds(30);

    /** So long an administrator asks the others before it makes an authority, and a turn waits for a certificate. */
    static final Duration PATIENCE = Duration.ofSeconds(2);

    private static final long NEVER = Long.MAX_VALUE;

    /** In their order. A step has one effect and ends with its result, or is skipped. */
    private enum Step {
        LOCATE,
        /** The plain address need not wait for a certificate. */
        LISTEN_EARLY,
        ASK_FOR_AUTHORITIES,
        FETCH_CERTIFICATE,
        CERTIFY,
        LISTEN,
        ANSWER_FOR_NAMES,
        IDLE;

        Step next() {
            return values()[ordinal() + 1];
        }
    }

    private record Turn(boolean makesAuthority, boolean isAwaited) {}

    private final Profile profile;
    private final int port;
    private final boolean hasRoster;
    private final Supplier<EntranceFacts> surroundings;
    private final List<EntranceEffect> effects = new ArrayList<>();

    /** The first one is running. */
    private final ArrayDeque<Turn> turns = new ArrayDeque<>();

    private Step step = Step.IDLE;
    private LanAddress lan = LanAddress.NO_PEOPLE;
    private SwarmCertificates.Held held = SwarmCertificates.Held.NOTHING;
    private EntranceInput.Listening listeners = new EntranceInput.Listening(Map.of(), List.of());
    private @Nullable String trouble;
    private String warned = "";
    private boolean hasPeople;
    private boolean isAnswering;
    private boolean isStopped;
    private long ticket;
    private long nowNanos;
    private long patienceNanos = NEVER;
    private long restNanos = NEVER;

    /** @param port on which {@code api.host} serves plain HTTP @param hasRoster false for a role */
    EntrancePlanner(Profile profile, int port, boolean hasRoster, Supplier<EntranceFacts> surroundings) {
        this.profile = profile;
        this.port = port;
        this.hasRoster = hasRoster;
        this.surroundings = surroundings;
    }

    @Override
    public long deadlineNanos() {
        return Math.min(patienceNanos, restNanos);
    }

    @Override
    public List<EntranceEffect> handle(EntranceInput input, long now) {
        effects.clear();
        nowNanos = now;
        switch (input) {
            case EntranceInput.Changed() -> wake();
            case EntranceInput.Settle(boolean makesAuthority) -> turns.add(new Turn(makesAuthority, true));
            case EntranceInput.Stop() -> {
                isStopped = true;
                turns.add(new Turn(false, true));
            }
            case EntranceInput.Tick() -> tick();
            case EntranceInput.Located(LanAddress found) -> {
                lan = found;
                goTo(step.next());
            }
            case EntranceInput.Listening open -> {
                listeners = open;
                publish();
                goTo(step.next());
            }
            case EntranceInput.Heard heard -> {
                if (heard.ticket() == ticket && patienceNanos != NEVER) {
                    goTo(step.next());
                }
            }
            case EntranceInput.Certified certified -> {
                held = certified.held();
                goTo(step.next());
            }
            case EntranceInput.Answering() -> goTo(step.next());
            case EntranceInput.Failed(String why) -> failed(why);
        }
        while (step == Step.IDLE && !turns.isEmpty()) {
            begin();
        }
        return effects;
    }

    /** A turn that has yet to begin sees all changes until then. */
    private void wake() {
        if (turns.size() < 2) {
            turns.add(new Turn(false, false));
        }
    }

    private void tick() {
        if (nowNanos >= patienceNanos) {
            goTo(step.next());
        }
        if (nowNanos >= restNanos) {
            restNanos = NEVER;
            wake();
        }
    }

    private void failed(String why) {
        trouble = why.endsWith(".") ? why : why + ".";
        if (!trouble.equals(warned)) {
            warned = trouble;
            effects.add(new EntranceEffect.Warn(trouble));
        }
        goTo(step == Step.ANSWER_FOR_NAMES ? Step.IDLE : Step.LISTEN);
    }

    private void begin() {
        EntranceFacts facts = surroundings.get();
        trouble = null;
        hasPeople = facts.people() != null && !isStopped;
        restNanos = hasPeople || facts.named() != null && !isStopped ? nowNanos + REST.toNanos() : NEVER;
        if (isStopped) {
            goTo(Step.ANSWER_FOR_NAMES);
            return;
        }
        if (!needsCertificate()) {
            held = SwarmCertificates.Held.NOTHING;
        }
        if (!hasPeople && hasRoster) {
            effects.add(new EntranceEffect.WithdrawCard());
        }
        if (!servesLan()) {
            lan = LanAddress.NO_PEOPLE;
        }
        goTo(Step.LOCATE);
    }

    private boolean servesLan() {
        return hasPeople || hasRoster && !profile.api().isLoopback();
    }

    private boolean needsCertificate() {
        boolean isHidden = profile.quic().isLoopback() && profile.api().isLoopback();
        return hasPeople
                && !isHidden
                && surroundings.get().people() instanceof EntranceFacts.WithPeople people
                && people.maySeeText();
    }

    private void goTo(Step first) {
        patienceNanos = NEVER;
        for (step = first; step != Step.IDLE; step = step.next()) {
            if (effectOfStep() instanceof EntranceEffect effect) {
                effects.add(effect);
                return;
            }
        }
        SwarmOrigins origins = publish();
        if (hasPeople) {
            effects.add(new EntranceEffect.Tell(++ticket, origins.own()));
        }
        if (turns.remove().isAwaited) {
            effects.add(new EntranceEffect.Settled(origins.entrance()));
        }
    }

    private @Nullable EntranceEffect effectOfStep() {
        boolean makesAuthority = turns.element().makesAuthority;
        int generation = profile.api().authority();
        return switch (step) {
            case LOCATE -> servesLan() ? new EntranceEffect.Locate(lan) : null;
            case LISTEN_EARLY -> hasPeople ? listen() : null;
            case ASK_FOR_AUTHORITIES ->
                needsCertificate() && makesAuthority && held.server() == null
                        ? new EntranceEffect.Tell(
                                awaitOthers(), offering().origins(trouble).own())
                        : null;
            case FETCH_CERTIFICATE -> needsCertificate() ? fetch() : null;
            case CERTIFY ->
                needsCertificate()
                        ? new EntranceEffect.Certify(makesAuthority || generation > 1 ? generation : 0)
                        : null;
            case LISTEN -> listen();
            case ANSWER_FOR_NAMES -> answerForNames();
            case IDLE -> null;
        };
    }

    private EntranceEffect listen() {
        return new EntranceEffect.Listen(offering().places(), held.server());
    }

    private @Nullable EntranceEffect fetch() {
        EntranceFacts.WithPeople people = surroundings.get().people();
        return people == null || people.signer() == null
                ? null
                : new EntranceEffect.Fetch(
                        awaitOthers(), people.signer().getKey(), people.signer().getValue());
    }

    private long awaitOthers() {
        patienceNanos = nowNanos + PATIENCE.toNanos();
        return ++ticket;
    }

    private @Nullable EntranceEffect answerForNames() {
        Offering now = offering();
        NameResponder.Names names = hasPeople ? now.names(now.origins(trouble)) : null;
        boolean wasAnswering = isAnswering;
        isAnswering = names != null;
        return wasAnswering || isAnswering ? new EntranceEffect.AnswerFor(names) : null;
    }

    private SwarmOrigins publish() {
        SwarmOrigins origins = offering().origins(trouble);
        effects.add(new EntranceEffect.Publish(origins));
        return origins;
    }

    private Offering offering() {
        return new Offering(profile.api(), port, surroundings.get(), lan, held, listeners);
    }
}
