package shoal.verticles.api;

import io.vertx.ext.web.RoutingContext;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.audit.Verdict;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.page.GroupJson;
import shoal.verticles.api.page.MachineJson;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.proof.ProofJson;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The routes that tell what a swarm consists of. */
final class ClusterInfoRoutes {
    private static final JsonMapper JSON = JsonMapper.builder().build();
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

    static ObjectNode nodes(StatusMessage.SwarmState state, ClusterStateView clusterView) {
        ObjectNode all = JSON.createObjectNode()
                .put("model", state.model())
                .put("ready", state.ready())
                .put("reason", state.ready() ? null : clusterView.spell(state.trouble()))
                .put("remedy", clusterView.remedy(state))
                .put("waits_for_nodes", state.waitsForNodes())
                .put("generations", state.generations());
        ArrayNode nodes = all.putArray("nodes");
        for (StatusMessage.NodeState node : state.nodes()) {
            ObjectNode entry = nodes.addObject()
                    .put("id", node.node().toHex())
                    .put("pid", node.pid())
                    .put("role", node.role());
            ArrayNode layers = entry.putArray("layers");
            node.layers().forEach(range -> layers.addArray().add(range.first()).add(range.last()));
            if (node.epoch() == null) {
                entry.putNull("epoch");
            } else {
                entry.put("epoch", node.epoch().number());
            }
            entry.put("state", node.state()).put("kernels", node.kernels()).put("name", node.name());
            entry.put("differs", state.differences().get(node.node()));
            MachineJson.write(entry, node);
            ArrayNode stages = entry.putArray("stages");
            node.stages().forEach(range -> stages.add(layers(range)));
            ArrayNode ways = entry.putArray("ways");
            node.links()
                    .forEach(link -> ways.addObject()
                            .put("to", link.to().toHex())
                            .put("way", link.way())
                            .put("why", link.why()));
        }
        GroupJson.write(all.putArray("groups"), state.groups());
        audits(all.putObject("audits"), state.audits());
        return all;
    }

    private static void audits(ObjectNode json, ProofMessage.AuditState audits) {
        ArrayNode liars = json.put("percent", audits.percent())
                .put("checkpoints", audits.checkpoints())
                .put("confirmed", audits.confirmed())
                .put("redone", audits.redos())
                .putArray("liars");
        for (Verdict verdict : audits.liars()) {
            liars.addObject()
                    .put("id", verdict.node().toHex())
                    .put("charge", verdict.charge())
                    .put("time", Instant.ofEpochSecond(verdict.epochSeconds()).toString())
                    .put("judge", verdict.judge().toHex())
                    .put("evidence", verdict.evidence())
                    .set("verdict", ProofJson.write(verdict));
        }
        ArrayNode excluded = json.put("dissolved", audits.dissolved()).putArray("excluded");
        audits.excluded().forEach(node -> excluded.add(node.toHex()));
    }

    static ObjectNode plan(StatusMessage.PlanReply plan) {
        return JSON.valueToTree(plan.report());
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

    static ObjectNode proof(ProofMessage.Proof proof) {
        ObjectNode json = JSON.createObjectNode()
                .put("model", proof.model())
                .put("model_root", proof.modelRoot().toHex())
                .put("unsplit", proof.unsplit())
                .put("cluster", proof.cluster());
        proof.bootstrap().forEach(json.putArray("bootstrap")::add);
        ArrayNode files = json.putArray("files");
        for (ProofMessage.ProvenFile file : proof.files()) {
            ObjectNode entry = files.addObject().put("name", file.name());
            entry.set("layers", layers(file.layers()));
            entry.put("pieces_root", file.piecesRoot().toHex())
                    .put("info_hash", file.infoHash().toHex())
                    .put("size", file.size());
            ArrayNode nodes = entry.putArray("nodes");
            file.nodes().forEach(node -> nodes.add(node.toHex()));
        }
        ArrayNode stages = json.putArray("stages");
        for (ProofMessage.ProvenStage stage : proof.stages()) {
            ObjectNode entry = stages.addObject().put("node", stage.node().toHex());
            entry.set("layers", layers(stage.layers()));
            entry.put("loaded", stage.loaded())
                    .put("tokens_in", stage.tokensIn())
                    .put("hash_in", hex(stage.hashIn()))
                    .put("tokens_out", stage.tokensOut())
                    .put("hash_out", hex(stage.hashOut()))
                    .put("trouble", stage.trouble());
        }
        ArrayNode helpers = json.putArray("helpers");
        for (ProofMessage.ProvenHelp helper : proof.helpers()) {
            ObjectNode entry = helpers.addObject()
                    .put("node", helper.member().node().toHex())
                    .put("leader", helper.leader().toHex())
                    .put("state", helper.member().part().text())
                    .put("share", helper.member().share())
                    .put("trouble", helper.member().trouble());
            entry.set("layers", layers(helper.layers()));
            entry.putArray("tokens_by_leader")
                    .add(helper.byLeader().least())
                    .add(helper.byLeader().most());
            entry.putArray("tokens_by_helper")
                    .add(helper.byHelper().least())
                    .add(helper.byHelper().most());
        }
        proof.promptTokens().forEach(json.putArray("prompt_tokens")::add);
        proof.tokens().forEach(json.putArray("tokens")::add);
        return json.put("trouble", proof.trouble());
    }

    private static @Nullable String hex(@Nullable Hash256 hash) {
        return hash == null ? null : hash.toHex();
    }

    private static ArrayNode layers(LayerRange layers) {
        return JSON.createArrayNode().add(layers.first()).add(layers.last());
    }
}
