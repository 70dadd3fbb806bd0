package shoal.verticles.api.page;

import java.util.List;
import shoal.verticles.bus.StatusMessage;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes groups in the one form that the status and the page's feed share. */
public final class GroupJson {
    private GroupJson() {}

    public static void write(ArrayNode to, List<StatusMessage.GroupState> groups) {
        for (StatusMessage.GroupState group : groups) {
            ObjectNode json = to.addObject();
            json.putArray("layers")
                    .add(group.layers().first())
                    .add(group.layers().last());
            json.put("token_ms", group.tokenNanos() / 1e6)
                    .put("exchange_ms", group.exchangeNanos() / 1e6)
                    .put("exchanges", group.exchanges())
                    .put("gain", group.gain());
            ArrayNode members = json.putArray("members");
            group.members()
                    .forEach(member -> members.addObject()
                            .put("node", member.node().toHex())
                            .put("state", member.part().text())
                            .put("share", member.share())
                            .put("tokens", member.tokens())
                            .put("trouble", member.trouble()));
        }
    }
}
