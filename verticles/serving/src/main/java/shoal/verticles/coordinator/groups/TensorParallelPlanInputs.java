package shoal.verticles.coordinator.groups;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.group.GroupMessage;
import shoal.core.group.GroupQuestion;
import shoal.core.group.StageWork;
import shoal.core.placement.LikeSpeeds;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.SpeedWindow;
import shoal.engine.generate.ContextMemory;
import shoal.engine.generate.GroupWork;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.placement.PlacementService;

/**
 * What a coordinator knows at one moment that bears on tensor-parallel groups. A worker turns it into the planner's question.
 *
 * @param nodes those that take work, and the leaders
 * @param reports of the nodes that know groups
 */
record TensorParallelPlanInputs(
        Profile profile,
        ContextMemory memory,
        Contact coordinator,
        TensorParallelPlanning.Layout layout,
        List<Result.Capabilities> nodes,
        Map<NodeId, GroupMessage.Report> reports,
        Lessons lessons) {
    /** A stage of this size takes so long that one sample tells its speed, and further ones are minutes away. */
    private static final long LARGE_STAGE_BYTES = 2L << 30;

    /**
     * What has been learnt beyond the nodes' own word.
     *
     * @param busy why nodes have no time for groups
     * @param paces as {@link shoal.core.group.GroupExperience#pace}
     * @param exchanges as running leaders have counted them
     * @param speeds as {@link shoal.core.placement.NodeSpeeds#lone}
     * @param promptSpeedup as {@link shoal.core.placement.NodeSpeeds#promptSpeedup}
     */
    record Lessons(
            Map<NodeId, String> busy,
            Map<NodeId, Double> paces,
            Map<LayerRange, Integer> exchanges,
            Map<NodeId, LikeSpeeds.Settled> speeds,
            double promptSpeedup) {}

    /**
     * What is known of the network.
     *
     * @param rough the placement's ways, which count where none was surveyed
     * @param unlinked as in {@link GroupQuestion.Network}
     */
    record Ways(
            LinkTimes rough,
            Map<Set<NodeId>, Long> roundTrips,
            Map<Set<NodeId>, Double> bitsPerSecond,
            Map<Set<NodeId>, String> unlinked) {
        /** A pair that was not measured is as slow as the slower one's link to the leader. */
        double bitsPerSecond(NodeId one, NodeId other, NodeId leader) {
            return bitsPerSecond.get(Set.of(one, other)) instanceof Double measured
                    ? measured
                    : one.equals(leader) || other.equals(leader)
                            ? GroupQuestion.Network.USUAL_BITS_PER_SECOND
                            : Math.min(bitsPerSecond(one, leader, leader), bitsPerSecond(other, leader, leader));
        }
    }

    boolean isForced() {
        return profile.coordinator().groups().equals("always");
    }

    ServedModel cutModel() {
        return layout.model().cutAs(layout.cut());
    }

    GroupQuestion question(Ways known) {
        ServedModel model = cutModel();
        var work = new GroupWork(memory, model.kind(), profile.compute().contextLength());
        List<LayerWeights.Part> parts = model.shardParts();
        var stages = new ArrayList<GroupQuestion.Stage>();
        for (int i = 0; i < parts.size(); i++) {
            StageWork estimate = work.of(parts.get(i));
            int counted = lessons.exchanges().getOrDefault(estimate.layers(), 0);
            stages.add(new GroupQuestion.Stage(
                    layout.leaders().get(i), counted > 0 ? estimate.withExchanges(counted) : estimate));
        }

        var all = new HashMap<NodeId, GroupQuestion.Node>();
        for (Result.Capabilities node : nodes) {
            LikeSpeeds.Settled speed = lessons.speeds().get(node.node());
            GroupMessage.Report report = reports.get(node.node());
            double pace = pace(node);
            all.put(
                    node.node(),
                    new GroupQuestion.Node(
                            (speed == null ? PlacementPlanner.ASSUMED_BYTES_PER_SECOND : speed.bytesPerSecond())
                                    * (pace == 0 ? 1 : pace),
                            PlacementService.memoryFor(model, node),
                            new GroupQuestion.Host(hostOf(node.contact()), Math.max(1, node.cores())),
                            // A device needs one thread to feed it.
                            report == null ? node.cores() : report.exact() ? report.threads() : 1,
                            cannotLead(node, parts),
                            cannotHelp(node)));
        }
        var network = new GroupQuestion.Network(
                coordinator.id(),
                ways(known),
                (a, b) -> Objects.requireNonNull(all.get(a))
                                .host()
                                .equals(Objects.requireNonNull(all.get(b)).host())
                        ? GroupQuestion.Network.LOOPBACK_BITS_PER_SECOND
                        : known.bitsPerSecond(a, b, layout.leaders().getFirst()),
                known.unlinked());
        return new GroupQuestion(
                stages,
                all,
                network,
                PlacementService.privacy(model, model.shardRanges(), profile),
                layout.sequences(),
                isForced());
    }

    private double pace(Result.Capabilities node) {
        return isForced() ? 1 : lessons.paces().getOrDefault(node.node(), 1.0);
    }

    /** What keeps a node out of any group, in either part. */
    private String unfit(Result.Capabilities node) {
        if (profile.coordinator().groups().equals("never")) {
            return "coordinator.groups is never";
        }
        if (!layout.model().overlays().isEmpty()) {
            return "groups compute no model with an adapter or a draft file";
        }
        return lessons.busy()
                .getOrDefault(
                        node.node(), reports.containsKey(node.node()) ? "" : "it has not told that it knows groups");
    }

    private String cannotLead(Result.Capabilities node, List<LayerWeights.Part> parts) {
        ServedModel model = layout.model();
        long bytes = 0;
        for (int i = 0; i < parts.size(); i++) {
            bytes += layout.leaders().get(i).equals(node.node()) ? parts.get(i).memoryBytes() : 0;
        }
        GroupMessage.Report report = reports.get(node.node());
        Result.Paging paging = node.paging();
        if (report == null || !unfit(node).isEmpty()) {
            return unfit(node);
        } else if (!report.leads()) {
            return "its layers run on a device";
        } else if (model.isMixture()
                && (bytes > PlacementService.memoryFor(model, node)
                        || paging != null && paging.limitBytes() > 0
                        || profile.coordinator().placeBy().equals("experts"))) {
            return "it pages its experts";
        }
        // A leader is not measured while it has helpers, so it must be past the JIT compiler's first work.
        boolean measured = node.speeds().stream()
                .filter(speed -> speed.weights().equals(model.kind()))
                .anyMatch(speed -> SpeedWindow.Estimate.told(speed.bytesPerSecond(), speed.mayReach())
                        .hasSpread());
        return isForced()
                        || measured
                        || bytes >= LARGE_STAGE_BYTES && !node.speeds().isEmpty()
                ? ""
                : "its speed is still being measured";
    }

    private String cannotHelp(Result.Capabilities node) {
        GroupMessage.Report report = reports.get(node.node());
        if (report == null || !unfit(node).isEmpty()) {
            return unfit(node);
        } else if (!report.helps() || node.pinnedShard() != null) {
            return "its profile pins it to a shard or to experts, or has torrent.enabled off";
        } else if (!report.exact() && profile.audit().percent() > 0) {
            return "its sums are not the CPU's to the bit, which audit.percent requires";
        }
        return pace(node) == 0 ? "its group was faster without it; it is tried again later" : "";
    }

    /** Nodes with the same addresses share a machine. One that has only loopback addresses is on the coordinator's. */
    private String hostOf(Contact node) {
        List<String> hosts = node.endpoints().stream()
                .filter(address -> address.peer() == null)
                .map(Endpoint::host)
                .toList();
        if (hosts.isEmpty()) {
            return node.id().toHex();
        }
        String outer = hosts.stream()
                .filter(host -> !host.startsWith("127.")
                        && !Set.of("::1", "0:0:0:0:0:0:0:1", "localhost").contains(host))
                .distinct()
                .sorted()
                .collect(Collectors.joining(" "));
        return outer.isEmpty() && !node.equals(coordinator) ? hostOf(coordinator) : outer;
    }

    /** A coordinator is as far from others as a node on its machine is. */
    private LinkTimes ways(Ways known) {
        String own = hostOf(coordinator);
        NodeId beside = nodes.stream()
                .filter(node -> hostOf(node.contact()).equals(own))
                .map(Result.Capabilities::node)
                .findFirst()
                .orElse(coordinator.id());
        return (from, to) -> {
            NodeId one = from.equals(coordinator.id()) ? beside : from;
            NodeId other = to.equals(coordinator.id()) ? beside : to;
            if (one.equals(other)) {
                return LinkTimes.LOCAL.nanos(from, to);
            }
            Long roundTrip = known.roundTrips().get(Set.of(one, other));
            return roundTrip == null ? known.rough().nanos(from, to) : roundTrip / 2;
        };
    }
}
