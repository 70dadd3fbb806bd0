package shoal.verticles.bus;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.order.MemberOrder;

/** The messages within a process about people's access to the page. */
public interface PageAccessMessage {
    /**
     * How people reach this machine's page.
     *
     * @param plain its origin in the local network, or on loopback
     * @param whyLocal why that is on loopback, in sentences with the remedy; null if it is not
     * @param lasting the plain origin under the swarm's name, which outlives each machine and its address; null if none answers for it
     * @param secure the origin with HTTPS
     * @param fingerprint of the authority that a device must install for it; null if none is needed
     * @param trouble what does not work as it should, in sentences with the remedy
     */
    record Entrance(
            String plain,
            @Nullable String whyLocal,
            @Nullable String lasting,
            @Nullable String secure,
            @Nullable String fingerprint,
            @Nullable String trouble) {}

    record EntranceOrder(NodeId from, MemberOrder.Entrance order) {}

    record RedeemLink(String ticket, String device) {}

    /** @param name of the person whose key it is */
    record DeviceKey(String key, String name) {}
}
