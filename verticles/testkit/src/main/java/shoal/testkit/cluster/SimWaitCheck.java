package shoal.testkit.cluster;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.core.lifecycle.Loadable;
import shoal.core.lifecycle.RequestStatus;

/** Checks that the reason which one machine gives for a model's wait is true in the simulated world. */
final class SimWaitCheck {
    /** Away from faults, a reason follows the truth within a few reports. */
    private static final long LAG_NANOS = Duration.ofSeconds(3).toNanos();

    /** A machine that was silent is called again within this time. */
    private static final long HEALING_NANOS = Duration.ofSeconds(45).toNanos();

    private final SimModels models;
    private final SimModelLifecycle own;
    private final Map<RequestStatus, Long> falseSinceNanos = new HashMap<>();

    SimWaitCheck(SimModels models, SimModelLifecycle own) {
        this.models = models;
        this.own = own;
    }

    /** @param waits as {@link Residency#waits} */
    void check(Map<String, RequestStatus> waits, long nowNanos) {
        // A machine without a request rests, and asks for news only when somebody looks.
        List<RequestStatus> wrong = waits.values().stream()
                .filter(wait -> own.hasRequestFor(wait.model()) && !isTrue(wait))
                .toList();
        falseSinceNanos.keySet().retainAll(wrong);
        for (RequestStatus wait : wrong) {
            long since = falseSinceNanos.computeIfAbsent(wait, _ -> nowNanos);
            Violation.unless(
                    nowNanos - since
                            <= (models.isCalmSince(models.cluster.simulation.nowNanos() - (nowNanos - since))
                                    ? LAG_NANOS
                                    : HEALING_NANOS),
                    own.host + " says what is not so: " + wait.sentence());
        }
    }

    private boolean isTrue(RequestStatus wait) {
        SimModel model = models.of(wait.model());
        return switch (wait.kind()) {
            case MACHINE_OFF -> wait.names().stream().noneMatch(this::isInReach);
            case MACHINE_SILENT -> !models.isCalm() || wait.names().stream().noneMatch(this::isInReach);
            case MEMORY ->
                models.further.values().stream().anyMatch(other -> other != model && isInMemory(other))
                        && wait.names().stream().allMatch(this::isAsked);
            case TURN -> wait.names().stream().allMatch(this::isAsked);
            case SAME_WEIGHTS ->
                wait.names().stream()
                        .allMatch(name ->
                                isInMemory(models.of(name)) && weights(name).equals(weights(wait.model())));
            case LOADING, LEAVING -> isInMemory(model);
            case FILES -> models.files.isFaulty(wait.model());
            case NO_COORDINATOR -> own.inReach().noneMatch(other -> other.host.spec.coordinates());

            case CANNOT_LOAD -> !models.isCalm() || !models.fits(wait.model()) || models.files.isFaulty(wait.model());
            case RECOVERING, QUEUED, LOOKING_AT_PICTURE, READING_PROMPT, WRITING, EMBEDDING, SENT_ON -> false;
        };
    }

    private boolean isInReach(String machine) {
        return own.inReach().anyMatch(other -> other.host.toString().equals(machine));
    }

    private boolean isInMemory(SimModel model) {
        return models.living().anyMatch(machine -> model.coordinator(machine.host) != null);
    }

    private boolean isAsked(String file) {
        return models.living().anyMatch(machine -> machine.hasRequestFor(file));
    }

    private String weights(String file) {
        return models.all.stream()
                .filter(model -> model.file().equals(file))
                .map(Loadable::weights)
                .findFirst()
                .orElse(file);
    }
}
