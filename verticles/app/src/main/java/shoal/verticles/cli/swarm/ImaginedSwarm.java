package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorPlaces;
import shoal.codec.gguf.VocabularyFile;
import shoal.core.expert.ExpertSlots;
import shoal.core.group.ChoiceReport;
import shoal.core.group.GroupPlanner;
import shoal.core.group.GroupQuestion;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.CutCosts;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.MemoryAccount;
import shoal.core.placement.MixturePlanner;
import shoal.core.placement.PlacementPlan;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.PlanReport;
import shoal.core.placement.Privacy;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.ContextMemory;
import shoal.engine.generate.GroupWork;
import shoal.verticles.cli.model.ContextOptions;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;
import shoal.verticles.forecast.MachineCapacity;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelPreview;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/**
 * Machines to plan for without loading anything: a swarm's members, or hypothetical ones from a JSON file:
 *
 * <pre>{@code
 * {"round_trip_ms": 0.4, "gigabits_per_second": 10,
 *  "nodes": [{"name": "desk", "memory": "16G", "gigabytes_per_second": 30}, …],
 *  "links": [{"from": "desk", "to": "attic", "round_trip_ms": 5}, {"from": "desk", "to": "coordinator", "round_trip_ms": 1}]}
 * }</pre>
 */
final class ImaginedSwarm {

    private static final String COORDINATOR = "coordinator";
    private static final String BANDWIDTH = "gigabits_per_second";
    private static final int MAX_NODES = 256;
    private static final long MAX_FILE_BYTES = 1 << 20;
    private static final double MAX_ROUND_TRIP_MILLIS = 60_000;
    private static final double MIN_GIGABITS = 0.001;
    private static final double MAX_GIGABITS = 10_000;
    private static final double NANOS_PER_MILLI = 1e6;

    private final Map<NodeId, String> names = new LinkedHashMap<>();
    private final Map<NodeId, Long> memory = new HashMap<>();
    private final Map<NodeId, Double> bytesPerSecond = new HashMap<>();
    private final Map<Set<NodeId>, Long> ways = new HashMap<>();
    private final Map<NodeId, Result.Paging> paging = new HashMap<>();
    private final Map<Set<NodeId>, Double> bandwidths = new HashMap<>();
    private final Map<NodeId, MachineCapacity> members = new HashMap<>();
    private long usualWay;
    private double usualBandwidth;

    private ImaginedSwarm() {}

    /** Only the ways from this machine are measured, so two others count as far apart as the farther one is from here. */
    static ImaginedSwarm of(SwarmCapacity swarm, Gguf header, ModelRequirements needs) {
        var imagined = new ImaginedSwarm();
        imagined.usualBandwidth = GroupQuestion.Network.USUAL_BITS_PER_SECOND;
        // The planner's speeds count all experts, also those that a token leaves out.
        double scale = (double) LayerWeights.tokenBytes(header, TensorPlaces.layersIn(header))
                / Math.max(1, needs.tokenBytes());
        for (MachineCapacity machine : swarm.machines()) {
            NodeId id = id("member " + machine.name());
            imagined.names.put(id, machine.name());
            imagined.memory.put(id, machine.memoryBytes());
            imagined.paging.put(id, new Result.Paging(0, null));
            double speed = scale * swarm.speed(machine, needs);
            if (speed > 0) {
                imagined.bytesPerSecond.put(id, speed);
            }
            imagined.ways.put(Set.of(id, id(COORDINATOR)), machine.roundTripNanos() / 2);
            imagined.members.forEach((other, known) -> imagined.ways.put(
                    Set.of(id, other), Math.max(machine.roundTripNanos(), known.roundTripNanos()) / 2));
            imagined.members.put(id, machine);
        }
        return imagined;
    }

    /** @throws IOException naming what is wrong with the file */
    static ImaginedSwarm read(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            throw new IOException(file + (Files.exists(file) ? " is no file." : " does not exist."));
        }
        if (Files.size(file) > MAX_FILE_BYTES) {
            throw new IOException(file + " has " + Files.size(file) + " bytes, allowed are " + MAX_FILE_BYTES + ".");
        }
        String text = TextFile.read(file);
        try {
            return new ImaginedSwarm().fill(JsonText.parse(text));
        } catch (JacksonException noJson) {
            throw new IOException(file + " " + JsonFault.of(noJson));
        } catch (MalformedException | ProfileException wrong) {
            throw new IOException(file + ": " + wrong.getMessage());
        }
    }

    private ImaginedSwarm fill(JsonNode json) {
        JsonText.requireKnownKeys(json, "a nodes file", "nodes", "links", "round_trip_ms", BANDWIDTH);
        usualBandwidth = bandwidth(json, GroupQuestion.Network.USUAL_BITS_PER_SECOND);
        usualWay = way(json, "round_trip_ms", 2 * LinkTimes.LOCAL_NANOS / NANOS_PER_MILLI);
        names.put(id(COORDINATOR), COORDINATOR);
        if (!json.path("nodes").isArray() || json.path("nodes").isEmpty()) {
            throw new MalformedException("nodes is missing; it must be a list of machines, such as"
                    + " {\"name\": \"desk\", \"memory\": \"16G\", \"gigabytes_per_second\": 30}");
        }
        if (json.path("nodes").size() > MAX_NODES) {
            throw new MalformedException(
                    "nodes has " + json.path("nodes").size() + " elements, allowed 1.." + MAX_NODES);
        }
        for (JsonNode node : json.path("nodes")) {
            JsonText.requireKnownKeys(
                    node, "a node", "name", "memory", "gigabytes_per_second", "expert_bytes", "hold_experts");
            String name = node.path("name").asString("");
            if (name.isBlank() || names.containsKey(id(name))) {
                throw new MalformedException("a node's name is '" + name + "'; it must be a text of its own");
            }
            names.put(id(name), name);
            memory.put(id(name), MemoryAccount.usableBytes(bytes("memory of " + name, node.path("memory"))));
            paging.put(
                    id(name),
                    new Result.Paging(
                            node.has("expert_bytes") ? bytes("expert_bytes of " + name, node.path("expert_bytes")) : 0,
                            node.has("hold_experts")
                                    ? ExpertShare.parse(
                                            node.path("hold_experts").asString(""))
                                    : null));
            if (node.has("gigabytes_per_second")) {
                double speed = node.path("gigabytes_per_second").asDouble(0);
                if (!(speed > 0 && speed < 1e6)) {
                    throw new MalformedException("gigabytes_per_second of " + name + " is "
                            + node.path("gigabytes_per_second") + ", it must be a number above 0");
                }
                bytesPerSecond.put(id(name), speed * 1e9);
            }
        }
        if (json.hasNonNull("links") && !json.path("links").isArray()) {
            throw new MalformedException("links must be a list, in [ and ]");
        }
        for (JsonNode link : json.path("links")) {
            JsonText.requireKnownKeys(link, "a link", "from", "to", "round_trip_ms", BANDWIDTH);
            Set<NodeId> ends = Set.of(end(link, "from"), end(link, "to"));
            if (link.has("round_trip_ms") || !link.has(BANDWIDTH)) {
                ways.put(ends, way(link, "round_trip_ms", Double.NaN));
            }
            bandwidths.put(ends, bandwidth(link, usualBandwidth));
        }
        return this;
    }

    private NodeId end(JsonNode link, String key) {
        NodeId id = id(link.path(key).asString(""));
        String other = link.path(key.equals("from") ? "to" : "from").asString("");
        if (!names.containsKey(id) || names.get(id).equals(other)) {
            throw new MalformedException("a link goes " + key + " " + link.path(key) + ", allowed are two of "
                    + String.join(", ", names.values()));
        }
        return id;
    }

    private static long bytes(String what, JsonNode value) {
        if (value.isIntegralNumber() && value.canConvertToLong() && value.asLong() > 0) {
            return value.asLong();
        }
        if (value.isString()) {
            return Amounts.bytes(what, value.asString());
        }
        throw new MalformedException(what + " is " + (value.isMissingNode() ? "missing" : value)
                + ", it must be a number of bytes, or a text such as \"16G\"");
    }

    private static long way(JsonNode json, String key, double otherwise) {
        double millis = json.has(key) ? json.path(key).asDouble(Double.NaN) : otherwise;
        if (!(millis >= 0 && millis <= MAX_ROUND_TRIP_MILLIS)) {
            throw new MalformedException(key + " is " + (json.has(key) ? json.path(key) : "missing")
                    + ", it must be a number of milliseconds, 0.." + (int) MAX_ROUND_TRIP_MILLIS);
        }
        return Math.round(millis * NANOS_PER_MILLI / 2);
    }

    /** In bits a second. */
    private static double bandwidth(JsonNode json, double otherwise) {
        if (!json.has(BANDWIDTH)) {
            return otherwise;
        }
        double gigabits = json.path(BANDWIDTH).asDouble(Double.NaN);
        if (!(gigabits >= MIN_GIGABITS && gigabits <= MAX_GIGABITS)) {
            throw new MalformedException(BANDWIDTH + " is " + json.path(BANDWIDTH) + ", it must be a number, "
                    + MIN_GIGABITS + ".." + (int) MAX_GIGABITS);
        }
        return gigabits * 1e9;
    }

    private static NodeId id(String name) {
        return new NodeId(Hash256.sha256(name.getBytes(StandardCharsets.UTF_8)));
    }

    /**
     * The best placement of a model on these machines.
     *
     * @param model a whole model, or a vocabulary file
     * @throws PlacementPlanner.NoPlacementException if the machines can't hold it
     */
    Map<String, Object> plan(ModelPreview model, int sequences, ContextOptions context) {
        Gguf header = model.header();
        ExpertRegistry experts = ExpertRegistry.of(header);
        // The weights of a family that does not run here can still be placed.
        ContextMemory needs = context.areGiven() || Architectures.names().contains(header.architecture())
                ? context.memory(header)
                : null;
        String kind = LayerWeights.kind(header);
        boolean split = VocabularyFile.isOne(header);
        List<LayerWeights.Part> parts = split
                ? LayerWeights.ofShards(VocabularyFile.manifest(header), model.size())
                : LayerWeights.ofLayers(header);
        var candidates = new ArrayList<PlacementPlanner.Candidate>();
        for (NodeId node : names.keySet()) {
            Long bytes = memory.get(node);
            if (bytes != null) {
                candidates.add(new PlacementPlanner.Candidate(
                        node, bytes, Set.of(), null, nanos(parts, bytesPerSecond.get(node))));
            }
        }
        LinkTimes links = (from, to) -> from.equals(to) ? 0 : ways.getOrDefault(Set.of(from, to), usualWay);
        List<LayerRange> ranges = parts.stream().map(LayerWeights.Part::layers).toList();
        int length = needs == null ? 0 : context.length(needs.config());
        var question = new PlacementPlanner.Question(
                parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                candidates,
                id(COORDINATOR),
                links,
                sequences,
                false,
                needs == null
                        ? CutCosts.NONE
                        : needs.cuts(
                                ranges,
                                length,
                                split ? LayerWeights.Shared.NONE : LayerWeights.Shared.of(header, parts)));
        paging.values().stream()
                .filter(node -> node.limitBytes() > 0)
                .forEach(node -> ExpertSlots.requireRoom(experts, node.limitBytes()));
        var fitting = new ContextFitting(
                List.of(new ContextFitting.Cut(parts, question)),
                cut -> experts.isEmpty()
                        ? null
                        : new MixturePlanner(cut.question(), new MixturePlanner.Mixture(experts, parts), paging)
                                .choose("auto", null));
        ContextFitting.Fit fit = ContextFitting.evened(length == 0 ? fitting.roomy(fitting.place()) : fitting.place());
        if (fit.context() < length) {
            throw new PlacementPlanner.NoPlacementException(String.format(
                    Locale.ROOT,
                    "there is too little memory for a context of %,d tokens; these machines hold %,d.",
                    length,
                    fit.context()));
        }
        int wanted = question.cuts().positions();
        question = fit.cut().question();
        MixturePlanner.Choice mixture = fit.mixture();
        PlacementPlan plan = ContextFitting.explained(fit);
        Function<NodeId, String> called = node -> names.getOrDefault(node, node.toHex());
        Map<String, Object> report = PlanReport.of(model.fileName(), ranges, question, plan, called);
        if (mixture != null) {
            report.put("mixture", PlanReport.of(mixture, called));
        }
        if (needs != null) {
            report.put("memory", needs.report(ranges, question.partBytes(), plan, fit.context()));
            report.put("context", fit.context());
            report.put("wanted_context", wanted);
        }
        if (needs != null && (mixture == null || mixture.chosen().kind() == MixturePlanner.Kind.LAYERS)) {
            GroupQuestion groups =
                    groups(question, stages(plan, parts, split, new GroupWork(needs, kind, fit.context())));
            report.put("choices", new ChoiceReport(question, groups, called).of(GroupPlanner.plan(groups), Map.of()));
        }
        return report;
    }

    /** Each shard of a split model is a stage of its own, even beside another on the same node. */
    private static List<GroupQuestion.Stage> stages(
            PlacementPlan plan, List<LayerWeights.Part> parts, boolean split, GroupWork work) {
        var stages = new ArrayList<GroupQuestion.Stage>();
        for (PlacementPlan.Run run : plan.runs()) {
            List<LayerWeights.Part> own = parts.subList(run.firstPart(), run.lastPart() + 1);
            var whole = new LayerWeights.Part(
                    new LayerRange(
                            own.getFirst().layers().first(),
                            own.getLast().layers().last()),
                    own.stream().mapToLong(LayerWeights.Part::memoryBytes).sum(),
                    own.stream().mapToLong(LayerWeights.Part::tokenBytes).sum());
            (split ? own : List.of(whole))
                    .forEach(part -> stages.add(new GroupQuestion.Stage(run.node(), work.of(part))));
        }
        return stages;
    }

    private GroupQuestion groups(PlacementPlanner.Question placement, List<GroupQuestion.Stage> stages) {
        double bytes =
                stages.stream().mapToLong(stage -> stage.work().tokenBytes()).sum();
        var nodes = new HashMap<NodeId, GroupQuestion.Node>();
        for (PlacementPlanner.Candidate node : placement.candidates()) {
            long nanos = PlacementPlanner.nanosOf(placement, node).stream()
                    .mapToLong(Long::longValue)
                    .sum();
            Result.Paging experts = Objects.requireNonNull(paging.get(node.id()));
            String busy = experts.isHolder() || experts.limitBytes() > 0 ? "it pages or holds experts" : "";
            MachineCapacity member = members.get(node.id());
            nodes.put(
                    node.id(),
                    new GroupQuestion.Node(
                            1e9 * bytes / Math.max(1, nanos),
                            node.memoryBytes(),
                            member == null
                                    ? new GroupQuestion.Host(node.id().toHex(), 1)
                                    : new GroupQuestion.Host(member.host(), member.cores()),
                            member == null ? 1 : member.threads(),
                            busy,
                            busy));
        }
        var network = new GroupQuestion.Network(
                placement.coordinator(),
                placement.links(),
                (a, b) -> bandwidths.getOrDefault(Set.of(a, b), usualBandwidth),
                Map.of());
        return new GroupQuestion(stages, nodes, network, Privacy.NONE, placement.sequences(), false);
    }

    private static List<Long> nanos(List<LayerWeights.Part> parts, @Nullable Double bytesPerSecond) {
        return bytesPerSecond == null
                ? List.of()
                : parts.stream()
                        .map(part -> Math.round(part.tokenBytes() / bytesPerSecond * 1e9))
                        .toList();
    }
}
