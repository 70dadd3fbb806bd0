package shoal.verticles.api.page;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.wire.Role;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Turns successive looks at the swarm into the feed's events: counters become rates, and a node that vanished shows as lost. */
final class SwarmEvents {
    private static final Duration LOST_SHOWN = Duration.ofMinutes(1);

    /** @param work null before the first pipeline stands */
    record Look(
            long nanos,
            StatusMessage.SwarmState state,
            StatusMessage.@Nullable ModelWork work,
            double generatedTokens) {
        List<StatusMessage.StageWork> stages() {
            return work == null || !state.ready() ? List.of() : work.stages();
        }
    }

    private record Seen(StatusMessage.NodeState machine, long nanos) {}

    private final NodeId self;
    private final Map<NodeId, Seen> seen = new LinkedHashMap<>();
    private @Nullable Look last;

    SwarmEvents(NodeId self) {
        this.self = self;
    }

    ObjectNode next(Look now) {
        Look before = last == null ? now : last;
        last = now;
        double seconds = Math.max(1, now.nanos() - before.nanos()) / 1e9;
        StatusMessage.SwarmState state = now.state();
        ObjectNode json = JsonResponses.object()
                .put("coordinator", self.toHex())
                .put("model", state.model())
                .put("ready", state.ready())
                .put("layers", state.facts() == null ? 0 : state.facts().layers())
                .put("generations", state.generations())
                .put("tokens_per_second", rate(now.generatedTokens() - before.generatedTokens(), seconds))
                .put("hop_ms", now.work() == null ? 0 : now.work().hopMedianMicros() / 1000.0);
        writeMachines(json.putArray("nodes"), now);
        json.set("groups", OrderCodec.json(StatusRecords.groups(state)));
        state.audits().excluded().stream().map(NodeId::toHex).forEach(json.putArray("excluded")::add);
        ArrayNode liars = json.putArray("liars");
        state.audits()
                .liars()
                .forEach(verdict -> liars.addObject()
                        .put("node", verdict.node().toHex())
                        .put("charge", verdict.charge())
                        .put("evidence", verdict.evidence()));
        ArrayNode stages = json.putArray("stages");
        ArrayNode links = json.putArray("links");
        NodeId from = self;
        for (StatusMessage.StageWork stage : now.stages()) {
            StatusMessage.StageWork earlier = before.stages().stream()
                    .filter(each ->
                            each.node().equals(stage.node()) && each.layers().equals(stage.layers()))
                    .findFirst()
                    .orElse(stage);
            ObjectNode entry = stages.addObject();
            writeExperts(entry, stage.experts());
            entry.put("node", stage.node().toHex())
                    .put("tokens_per_second", rate((double) stage.tokens() - earlier.tokens(), seconds))
                    .put("busy", Math.min(1, rate((stage.busyMicros() - earlier.busyMicros()) / 1e6, seconds)))
                    .putArray("layers")
                    .add(stage.layers().first())
                    .add(stage.layers().last());
            writeLink(links.addObject(), from, stage.node());
            from = stage.node();
        }
        if (!links.isEmpty()) {
            writeLink(links.addObject(), from, self);
        }
        return json;
    }

    private static void writeExperts(ObjectNode stage, @Nullable ExpertCounts counts) {
        if (counts != null) {
            stage.putObject("experts")
                    .put("resident_bytes", counts.residentBytes())
                    .put("hits", counts.hits())
                    .put("late", counts.late())
                    .put("misses", counts.misses());
        }
    }

    /** The way is the sender's own word. */
    private void writeLink(ObjectNode json, NodeId from, NodeId to) {
        json.put("from", from.toHex()).put("to", to.toHex());
        Stream.ofNullable(seen.get(from))
                .flatMap(sender -> sender.machine().links().stream())
                .filter(link -> link.to().equals(to))
                .findFirst()
                .ifPresent(link -> json.put("way", link.way()).put("why", link.why()));
    }

    private void writeMachines(ArrayNode to, Look now) {
        seen.values()
                .removeIf(each -> !each.machine().role().equals(Role.NODE.text())
                        || now.nanos() - each.nanos() > LOST_SHOWN.toNanos());
        now.state().nodes().forEach(machine -> seen.put(machine.node(), new Seen(machine, now.nanos())));
        for (Seen each : seen.values()) {
            StatusMessage.NodeState machine = each.machine();
            ObjectNode entry = to.addObject();
            ArrayNode layers = entry.put("id", machine.node().toHex())
                    .put("role", machine.role())
                    .put("name", machine.name())
                    .put("state", each.nanos() == now.nanos() ? machine.state() : "lost")
                    .put("host", machine.host())
                    .put("cores", machine.cores())
                    .put("kernels", machine.kernels())
                    .putArray("layers");
            machine.layers()
                    .forEach(range -> layers.addArray().add(range.first()).add(range.last()));
            OrderCodec.json(StatusRecords.resources(machine.means())).forEachEntry(entry::set);
        }
    }

    /** A stage's counters start again with a new pipeline, which must not show as a negative rate. */
    private static double rate(double growth, double seconds) {
        return Math.round(100 * Math.max(0, growth) / seconds) / 100.0;
    }
}
