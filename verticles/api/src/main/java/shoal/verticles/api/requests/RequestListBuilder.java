package shoal.verticles.api.requests;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.regex.Pattern;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.ModelState;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.member.MachineNames;
import shoal.core.people.People;
import shoal.core.people.Person;
import shoal.verticles.order.RequestList;

/** Describes this machine's requests at one moment, in the names that people know. Give it the oldest first. */
final class RequestListBuilder {
    private static final Pattern LOOPBACK = Pattern.compile("|127\\..*|[0:]+:1");
    private static final int MAX_TEXT = 300;
    private static final int MAX_MACHINES = 32;

    private final NodeId self;
    private final People people;
    private final Map<String, RequestStatus> waits;
    private final MachineNames machines;
    private final Map<String, String> modelNames = new HashMap<>();
    private final Map<String, ModelState> loads = new HashMap<>();
    private final Set<List<String>> embedders = new HashSet<>();
    private final long nowNanos = System.nanoTime();

    RequestListBuilder(ClusterState swarm, Map<String, RequestStatus> waits, People people) {
        this.waits = waits;
        this.people = people;
        self = swarm.self();
        machines = MachineNames.of(swarm.inventory().members());
        swarm.inventory().models().forEach(model -> modelNames.putIfAbsent(model.servedFile(), model.name()));
        swarm.loads().forEach(load -> loads.put(load.file(), load));
    }

    RequestList.Row describe(InFlightRequest request) {
        RequestStatus state = state(request);
        return new RequestList.Row(
                request.id,
                who(request),
                model(request),
                askedAt(request),
                Duration.ofNanos(nowNanos - request.begunNanos).toSeconds(),
                state.isRunning(),
                Bounds.abridge(state.label(), MAX_TEXT),
                state.kind() == RequestStatus.Kind.READING_PROMPT ? Bounds.abridge(state.detail(), MAX_TEXT) : "",
                request.tokens,
                state.isRunning()
                        ? computing(request).stream().limit(MAX_MACHINES).toList()
                        : List.of());
    }

    String who(InFlightRequest request) {
        OptionalLong id = Person.idOf(request.user);
        if (id.isPresent()) {
            return people.persons().get(id.getAsLong()) instanceof Person person ? person.name() : "unknown";
        }
        return LOOPBACK.matcher(request.user).matches()
                ? askedAt(request)
                : machines.byShortId().getOrDefault(request.user, Bounds.abridge(request.user, MAX_TEXT));
    }

    String model(InFlightRequest request) {
        return modelNames.getOrDefault(request.askedFile, request.askedFile);
    }

    private String askedAt(InFlightRequest request) {
        return machines.of(Objects.requireNonNullElse(request.origin, self));
    }

    private RequestStatus state(InFlightRequest request) {
        RequestStatus wait = waits.get(request.servedFile);
        if (request.coordinator == null) {
            boolean isLoaded =
                    loads.get(request.servedFile) instanceof ModelState load && load.phase() == ModelState.Phase.LOADED;
            return isLoaded
                    ? RequestStatus.QUEUED
                    : Objects.requireNonNullElse(wait, RequestStatus.of(RequestStatus.Kind.LOADING, "", List.of(), ""));
        }
        if (wait != null && (wait.needsMachine() || wait.kind() == RequestStatus.Kind.MEMORY)) {
            return wait;
        }
        // The running answers of a model that is leaving go on.
        if (request.lacksMachines || wait != null && wait.kind() != RequestStatus.Kind.LEAVING && !isServed(request)) {
            return RequestStatus.of(RequestStatus.Kind.RECOVERING, "", List.of(), "");
        }
        if (request.isHandedOn) {
            return RequestStatus.of(RequestStatus.Kind.SENT_ON, "", List.of(machines.of(request.coordinator)), "");
        }
        // A coordinator tells nothing of an embedding before its end, but it takes one user's in order.
        return request.textsToEmbed > 0 && embedders.add(List.of(request.user, request.servedFile))
                ? RequestStatus.counting(RequestStatus.Kind.EMBEDDING, request.textsToEmbed, "")
                : Objects.requireNonNullElse(request.work(), RequestStatus.QUEUED);
    }

    private boolean isServed(InFlightRequest request) {
        return loads.get(request.servedFile) instanceof ModelState load
                && !load.nodes().isEmpty();
    }

    /** Spares may help to prefill a prompt, and a request moves between the model's pipelines. */
    private List<String> computing(InFlightRequest request) {
        if (request.prefill != null && !request.prefill.machines().isEmpty()) {
            return request.prefill.machines().stream().map(machines::spell).toList();
        }
        return loads.get(request.servedFile) instanceof ModelState load
                ? load.nodes().stream().map(machines::of).toList()
                : List.of();
    }
}
