package shoal.verticles.lan;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import shoal.codec.base.AddressScope;

/** One way to have one UDP port of this machine forwarded by one router. */
interface MappingProtocol {
    /** What a router granted. */
    record Grant(InetAddress address, int port, Duration lifetime) {}

    String name();

    /** Makes or renews the mapping. The router may grant another outer port than {@code wanted}. */
    Grant map(int wanted, Duration lifetime, Deadline deadline) throws IOException;

    void unmap(Grant grant, Deadline deadline) throws IOException;

    /** The router says that its own outer address is not a public one, so no mapping of it would help. */
    final class BehindAnotherException extends IOException {
        BehindAnotherException(Gateway gateway, String outer) {
            super("the router " + gateway.router().getHostAddress()
                    + " is itself behind another, or offline (its outer address is " + outer + ")");
        }
    }

    static void requirePublic(Gateway gateway, InetAddress outer) throws BehindAnotherException {
        if (AddressScope.of(outer.getAddress()) != AddressScope.PUBLIC) {
            throw new BehindAnotherException(gateway, outer.getHostAddress());
        }
    }
}
