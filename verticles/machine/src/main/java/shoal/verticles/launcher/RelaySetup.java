package shoal.verticles.launcher;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.RelayBudget;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.quic.RelayPolicy;

/** Applies a profile's section {@code relay} to an endpoint. */
public final class RelaySetup {
    /** A dead relay or bootstrap must not hold the start up; it is tried on in the background. */
    private static final long TIMEOUT_MILLIS = 2500;

    private RelaySetup() {}

    /**
     * Begins to relay if the role does, and registers at the named relays and at the bootstraps that offer it.
     *
     * @return the relays in use, when each has answered or a few seconds have passed
     */
    public static Future<List<Endpoint>> start(QuicEndpoint quic, Profile profile, Role role) {
        Profile.Relay relay = profile.relay();
        List<Endpoint> named = relay.relays();
        boolean serves = relay.serve() == null ? role == Role.RENDEZVOUS : relay.serve();
        Future<Void> serving = serves ? quic.serveRelay(policy(relay)) : Future.succeededFuture();
        quic.useRelays(named);
        // A process on loopback is not meant to be reached from other machines.
        List<Endpoint> bootstraps = profile.quic().isLoopback() ? List.of() : profile.bootstrapEndpoints();
        return serving.compose(_ -> offering(quic, bootstraps, named)).compose(found -> {
            List<Endpoint> all = Stream.concat(named.stream(), found.stream())
                    .distinct()
                    .limit(PeerNetwork.MAX_RELAYS)
                    .toList();
            quic.useRelays(all);
            return Future.join(all.stream().map(quic::awaitRelay).toList())
                    .timeout(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                    .transform(_ -> Future.succeededFuture(all));
        });
    }

    private static RelayPolicy policy(Profile.Relay relay) {
        return new RelayPolicy(
                relay.open(),
                relay.machines(),
                new RelayBudget.Limits(
                        relay.bytesPerSecond(),
                        relay.bytesPerSecondPerMachine(),
                        relay.bytesPerDay(),
                        relay.bytesPerDayPerMachine()));
    }

    /** A bootstrap that does not answer now is kept, since it may come up later or answer over TCP. */
    private static Future<List<Endpoint>> offering(PeerNetwork peers, List<Endpoint> bootstraps, List<Endpoint> named) {
        var kept = new ArrayList<Future<List<Endpoint>>>();
        for (Endpoint each : bootstraps) {
            if (each.peer() == null && !AddressScopes.namesThisMachine(each) && !named.contains(each)) {
                kept.add(peers.connect(each)
                        .timeout(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                        .map(peer ->
                                peer.info().takes(StreamKind.RELAY) && !AddressScopes.namesThisMachine(peer.remote()))
                        .otherwise(true)
                        .map(offers -> offers ? List.of(each) : List.of()));
            }
        }
        return Future.all(kept)
                .map(_ -> kept.stream().flatMap(one -> one.result().stream()).toList());
    }
}
