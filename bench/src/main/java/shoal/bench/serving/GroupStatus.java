package shoal.bench.serving;

import java.io.IOException;
import java.util.Set;
import shoal.verticles.order.ModelStatus;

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
        return of(client.machines());
    }

    static GroupStatus of(ModelStatus status) {
        if (status.groups().isEmpty()) {
            return new GroupStatus("", "(the second node is in no group)", 0, 0, Double.NaN, 0);
        }
        ModelStatus.Group group = status.groups().getFirst();
        ModelStatus.Member leader = group.members().getFirst();
        ModelStatus.Member helper = group.members().get(1);
        String trouble = Set.of("helping", "waiting").contains(helper.state())
                ? ""
                : (helper.trouble() + " (the second node is " + helper.state() + ")").strip();
        return new GroupStatus(
                leader.node(), trouble, leader.tokens(), helper.tokens(), group.exchangeMs(), group.exchanges());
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
