package shoal.verticles.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;

class OwnerReachTest {
    private static final Endpoint LOCAL = Endpoint.parse("192.168.1.10:51820");
    private static final Endpoint OUTSIDE = Endpoint.parse("93.184.216.34:60000");

    @Test
    void anInvitationHasTheRouterOrElseItsNameAndThenTheLocalAddress() {
        assertEquals(List.of(OUTSIDE, LOCAL), OwnerReach.addresses(List.of(LOCAL), OUTSIDE));
        assertEquals(
                List.of(Endpoint.parse("home.example.org:60000"), LOCAL, OUTSIDE),
                OwnerReach.addresses(List.of(Endpoint.parse("home.example.org:51820"), LOCAL), OUTSIDE));
    }
}
