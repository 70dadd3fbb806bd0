package shoal.verticles.api.page;

import shoal.verticles.bus.StatusMessage;
import tools.jackson.databind.node.ObjectNode;

/** What the page and {@code /v1/shoal/nodes} both tell of a machine's means. */
public final class MachineJson {
    private MachineJson() {}

    public static void write(ObjectNode json, StatusMessage.NodeState machine) {
        StatusMessage.NodeResources means = machine.means();
        json.put("memory_bytes", means.memoryBytes())
                .put("used_bytes", means.usedBytes())
                .put("tokens_per_second_alone", Math.round(10 * means.tokensPerSecond()) / 10.0)
                .put("on_battery", means.onBattery())
                .put("in_use", means.inUse());
    }
}
