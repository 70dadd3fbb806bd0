package shoal.verticles.api.page;

import java.util.List;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.order.ModelStatus;

/** What the page's feed and {@code /v1/shoal/nodes} both tell. */
public final class StatusRecords {
    private StatusRecords() {}

    public static List<ModelStatus.Group> groups(StatusMessage.SwarmState state) {
        return state.groups().stream()
                .map(group -> new ModelStatus.Group(
                        ModelStatus.range(group.layers()),
                        group.tokenNanos() / 1e6,
                        group.exchangeNanos() / 1e6,
                        group.exchanges(),
                        group.gain(),
                        group.members().stream().map(StatusRecords::member).toList()))
                .toList();
    }

    private static ModelStatus.Member member(StatusMessage.GroupMember member) {
        return new ModelStatus.Member(
                member.node().toHex(), member.part().text(), member.share(), member.tokens(), member.trouble());
    }

    public static ModelStatus.Resources resources(StatusMessage.NodeResources means) {
        double rate = Math.round(10 * means.tokensPerSecond()) / 10.0;
        return new ModelStatus.Resources(
                means.memoryBytes(), means.usedBytes(), rate, means.onBattery(), means.inUse());
    }
}
