package shoal.bench.serving;

import java.io.IOException;
import java.util.Set;
import tools.jackson.databind.JsonNode;

/**
 * What {@code /v1/shoal/nodes} says of a group of two.
 *
 * @param trouble why the helper is not linked, else empty
 * @param helperTokens counts a token when the helper has said that it computed its part
 * @param exchangeMillis the median of the latest exchanges of single tokens
 */
record GroupStatus(
        String leader, String trouble, long leaderTokens, long helperTokens, double exchangeMillis, int exchanges) {
    /** The status alone can be seconds old, but a proof of one token makes all members report. */
    static GroupStatus of(Client client) throws IOException, InterruptedException {
        client.prove();
        return parse(client.machines());
    }

    static GroupStatus parse(JsonNode status) {
        JsonNode group = status.path("groups").path(0);
        JsonNode leader = group.path("members").path(0);
        JsonNode helper = group.path("members").path(1);
        String state = helper.path("state").asString("in no group");
        return new GroupStatus(
                leader.path("node").asString(""),
                Set.of("helping", "waiting").contains(state)
                        ? ""
                        : (helper.path("trouble").asString("") + " (the second node is " + state + ")").strip(),
                leader.path("tokens").asLong(0),
                helper.path("tokens").asLong(0),
                group.path("exchange_ms").asDouble(Double.NaN),
                group.path("exchanges").asInt(0));
    }

    /**
     * How many tokens since then lack the helper's part. Both counts also rise with proofs and with an idle node's measurements, so the
     * helper's alone would hide some.
     *
     * @param asked how many at least were computed
     */
    long unhelpedSince(GroupStatus before, long asked) {
        long helped = leader.equals(before.leader) ? Math.max(0, helperTokens - before.helperTokens) : 0;
        return Math.max(asked, leaderTokens - before.leaderTokens) - helped;
    }
}
