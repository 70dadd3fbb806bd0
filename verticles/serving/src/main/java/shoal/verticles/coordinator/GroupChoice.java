package shoal.verticles.coordinator;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import shoal.codec.base.Contact;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupMessage;
import shoal.codec.group.GroupPlanner;
import shoal.verticles.config.Profile;

/** Puts what is known of the nodes to {@link GroupPlanner}. One event loop. */
final class GroupChoice {
    private final Profile profile;

    GroupChoice(Profile profile) {
        this.profile = profile;
    }

    boolean isOff() {
        return profile.coordinator().groups().equals("never");
    }

    /** @param reports of the nodes that know groups */
    Future<List<Assignment>> choose(
            Model model,
            Pipeline pipeline,
            Collection<Result.Capabilities> nodes,
            Map<NodeId, GroupMessage.Report> reports,
            List<Groups.Formed> present) {
        Map<NodeId, Contact> contacts = new HashMap<>();
        nodes.forEach(node -> contacts.put(node.node(), node.contact()));
        List<NodeId> helpers = contacts.keySet().stream()
                .filter(node -> reports.containsKey(node) && reports.get(node).helps())
                .toList();
        var chosen = new ArrayList<Assignment>();
        for (Pipeline.Hop hop :
                profile.coordinator().groups().equals("always") ? pipeline.hops() : List.<Pipeline.Hop>of()) {
            GroupPlanner.Planned planned = GroupPlanner.everyone(hop.node().id(), helpers);
            if (planned.members().size() > 1 && helpers.contains(hop.node().id())) {
                chosen.add(new Assignment(
                        hop.shard().piecesRoot(),
                        model.fileName(hop.shard()),
                        model.fileSize(hop.shard()),
                        hop.shard().layers(),
                        planned.members().stream()
                                .map(node -> Objects.requireNonNull(contacts.get(node)))
                                .toList(),
                        planned.deal(),
                        true));
            }
        }
        return Future.succeededFuture(chosen);
    }
}
