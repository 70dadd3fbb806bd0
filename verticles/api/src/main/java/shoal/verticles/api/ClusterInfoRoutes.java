package shoal.verticles.api;

import io.vertx.ext.web.RoutingContext;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.audit.Verdict;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.page.StatusRecords;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.proof.ProofJson;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The routes that tell what a swarm consists of. */
final class ClusterInfoRoutes {
    private static final int MAX_SEQUENCES = 65_536;
    private static final int MAX_PROOF_TOKENS = 256;

    private ClusterInfoRoutes() {}

    /** @throws ApiException for a number that is none */
    static StatusMessage.AskPlan askPlan(RoutingContext request) {
        List<String> wish = request.queryParam("sequences");
        if (wish.isEmpty()) {
            return new StatusMessage.AskPlan(null);
        }
        try {
            int sequences = Integer.parseInt(wish.getFirst());
            if (sequences >= 0 && sequences <= MAX_SEQUENCES) {
                return new StatusMessage.AskPlan(sequences);
            }
        } catch (NumberFormatException noNumber) {
            // told below
        }
        throw ApiException.refused(
                "sequences is '" + wish.getFirst() + "', allowed are 0.." + MAX_SEQUENCES + ", 0 for many");
    }

    /**
     * @param user whose prompts alone are shown
     * @param leader null unless this coordinator leads
     */
    static JsonNode nodes(StatusMessage.SwarmState state, ClusterStateView view, String user, @Nullable NodeId leader) {
        return OrderCodec.json(new ModelStatus(
                state.model(),
                state.ready(),
                state.ready() ? null : view.spell(state.trouble()),
                view.remedy(state),
                state.waitsForNodes(),
                state.generations(),
                state.nodes().stream()
                        .map(node -> node(node, state.differences().get(node.node())))
                        .toList(),
                StatusRecords.groups(state),
                audits(state.audits()),
                state.prompts().stream()
                        .filter(prompt -> Users.mayRead(user, prompt.user()))
                        .map(prompt -> new ModelStatus.Prompt(prompt.read(), prompt.tokens(), prompt.text()))
                        .toList(),
                leader == null ? null : new ModelStatus.Coordinator(leader.toHex(), view.nameOf(leader)),
                null));
    }

    private static ModelStatus.Node node(StatusMessage.NodeState node, @Nullable String differs) {
        return new ModelStatus.Node(
                node.node().toHex(),
                node.pid(),
                node.role(),
                node.layers().stream().map(ModelStatus::range).toList(),
                node.epoch() == null ? null : node.epoch().number(),
                node.state(),
                node.kernels(),
                node.name(),
                differs,
                StatusRecords.resources(node.means()),
                node.stages().stream().map(ModelStatus::range).toList(),
                node.links().stream()
                        .map(link -> new ModelStatus.Way(link.to().toHex(), link.way(), link.why()))
                        .toList());
    }

    private static ModelStatus.Audits audits(ProofMessage.AuditState audits) {
        return new ModelStatus.Audits(
                audits.percent(),
                audits.checkpoints(),
                audits.confirmed(),
                audits.redos(),
                audits.liars().stream().map(ClusterInfoRoutes::liar).toList(),
                audits.dissolved(),
                audits.excluded().stream().map(NodeId::toHex).toList());
    }

    private static ModelStatus.Liar liar(Verdict verdict) {
        return new ModelStatus.Liar(
                verdict.node().toHex(),
                verdict.charge(),
                Instant.ofEpochSecond(verdict.epochSeconds()).toString(),
                verdict.judge().toHex(),
                verdict.evidence(),
                ProofJson.write(verdict));
    }

    /** @throws ApiException for a field that is wrong */
    static ProofMessage.AskProof askProof(ObjectNode body, String user) {
        JsonNode prompt = body.path("prompt");
        JsonNode tokens = body.path("tokens");
        if (!prompt.isString()) {
            throw ApiException.refused("prompt is " + prompt + ", it must be one text");
        }
        if (!tokens.isIntegralNumber() || !tokens.canConvertToInt()) {
            throw ApiException.refused("tokens is " + tokens + ", it must be a whole number");
        }
        if (tokens.asInt() < 1 || tokens.asInt() > MAX_PROOF_TOKENS) {
            throw ApiException.refused("tokens is " + tokens + ", allowed are 1.." + MAX_PROOF_TOKENS);
        }
        return new ProofMessage.AskProof(prompt.asString(), tokens.asInt(), user);
    }
}
