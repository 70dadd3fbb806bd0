package shoal.verticles.api.entrance;

import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.AddressScopes;

/**
 * The address at which a machine with people serves its page.
 *
 * @param address null if it serves nothing beyond loopback
 * @param whyNot the reason for that, with the remedy
 * @param isAnnounced whether it answers for names there
 */
record LanAddress(@Nullable InetAddress address, @Nullable String whyNot, boolean isAnnounced) {
    static final LanAddress NO_PEOPLE = not("The swarm has no people. Add one: shoal people add NAME");

    private static LanAddress not(String why) {
        return new LanAddress(null, why, false);
    }

    /** It may ask a name server. @param main the address by which the local network reaches this machine; loopback without a network */
    static LanAddress choose(Profile profile, InetAddress main) throws UnknownHostException {
        InetAddress api = InetAddress.getByName(profile.api().host());
        InetAddress own = api.isLoopbackAddress() || api.isAnyLocalAddress() ? main : api;
        boolean isHidden = profile.quic().isLoopback();
        if (api.isLoopbackAddress() && !profile.api().lan()) {
            return not(
                    "api.lan keeps this machine closed. Add people at another one, or: shoal config set api.lan true");
        }
        if (api.isLoopbackAddress() && isHidden) {
            return not("This machine listens on " + profile.quic().host()
                    + " alone. For other devices, start it with --listen-addr 0.0.0.0.");
        }
        if (own.isLoopbackAddress()) {
            return not("This machine is in no network. Its page opens there once it is.");
        }
        if (api.isLoopbackAddress() && !AddressScopes.isPrivate(own)) {
            return not(own.getHostAddress() + " is no address of a home network, so the page stays closed there."
                    + " To open it, set api.host to that address.");
        }
        return new LanAddress(
                own,
                null,
                profile.api().lan() && !isHidden && own instanceof Inet4Address && AddressScopes.isPrivate(own));
    }

    /** Empty if there is none. */
    String host() {
        return address == null ? "" : address.getHostAddress().replaceFirst("%.*", "");
    }
}
