package shoal.verticles.machine.client;

import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.machine.client.JoinCheck.Finding;
import shoal.verticles.quic.NatProbeResult;
import shoal.verticles.quic.QuicEndpoint;

/** Asks a relay what this network allows, and says what follows from it. */
public final class RouterCheck {
    /** What QUIC sends on Ethernet. */
    private static final int FULL_DATAGRAM_BYTES = 1452;

    private static final String OPEN_A_PORT = "forward a UDP port to this machine and name it with --advertise-addr";

    private RouterCheck() {}

    /** Blocks for a few seconds. */
    public static List<Finding> run(Environment environment, Profile profile, Endpoint relay, String software)
            throws IOException {
        String file = profile.cluster().secretFile();
        ClusterSecret secret = file == null ? null : ClusterSecret.read(Path.of(file));
        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1).setPreferNativeTransport(true));
        try {
            // The node's own port, where it is free, shows whether a forwarding of it works.
            Endpoint own = profile.quic().isLoopback() ? null : profile.quic().bind();
            QuicEndpoint endpoint = QuicEndpoint.open(
                            vertx, Identity.create(), settings(environment, own, secret, software))
                    .recover(_ ->
                            QuicEndpoint.open(vertx, Identity.create(), settings(environment, null, secret, software)))
                    .await();
            try {
                return findings(relay, endpoint.checkNetwork(relay).await());
            } finally {
                endpoint.close().otherwiseEmpty().await();
            }
        } finally {
            vertx.close().await();
        }
    }

    private static QuicEndpoint.Settings settings(
            Environment environment, @Nullable Endpoint bind, @Nullable ClusterSecret secret, String software) {
        return new QuicEndpoint.Settings(
                bind, List.of(), Role.CLIENT, "", secret, software, Protocol.CURRENT, null, environment.localSecret());
    }

    static List<Finding> findings(Endpoint relay, NatProbeResult facts) {
        boolean tcp = facts.tcpFailure().isEmpty();
        if (facts.outer() == null) {
            return List.of(
                    tcp
                            ? new Finding(
                                    "UDP out",
                                    "only TCP reaches " + relay + ", so all traffic goes through the relay",
                                    "Pass --relay " + relay + ". For direct ways, let UDP out of this network.",
                                    false)
                            : new Finding(
                                    "UDP out",
                                    "neither UDP nor TCP reaches " + relay,
                                    "Start the rendezvous there with --listen-addr 0.0.0.0, and open its port for both.",
                                    true));
        }
        var findings = new ArrayList<Finding>();
        findings.add(ok("UDP out", relay + " answers, and sees this machine at " + facts.outer()));
        findings.add(
                tcp
                        ? ok("TCP out", "the relay can be used over TCP too")
                        : note(
                                "TCP out",
                                "no relay answers on TCP " + relay,
                                "Open that port there for machines whose network lets no UDP out."));
        findings.add(
                switch (facts.mapping()) {
                    case NONE -> ok("mapping", "none: no router changes this machine's address");
                    case SAME_FOR_ALL -> ok("mapping", "the router keeps one outer port for all peers");
                    case NEW_FOR_EACH ->
                        note(
                                "mapping",
                                "the router takes a new port for each peer, so only peers that let strangers in are reached directly",
                                "The relay carries the rest; to avoid it, " + OPEN_A_PORT + ".");
                    case UNKNOWN -> note("mapping", "not checked", facts.udpFailure());
                });
        switch (facts.strangers()) {
            case GET_IN -> findings.add(ok("strangers", "a datagram from a port that was never written to gets in"));
            case DROPPED ->
                findings.add(note(
                        "strangers",
                        "kept out, so peers need a relay to find this machine",
                        "Pass --relay " + relay + ", or " + OPEN_A_PORT + "."));
            case SPOIL_THE_MAPPING ->
                findings.add(note(
                        "strangers",
                        "kept out, and they make the router change ports, so a direct way may take half a minute",
                        "Pass --relay " + relay + ", or " + OPEN_A_PORT + "."));
            case UNKNOWN -> {}
        }
        if (facts.datagramBytes() >= FULL_DATAGRAM_BYTES) {
            findings.add(ok("path MTU", "datagrams of " + facts.datagramBytes() + " bytes get through"));
        } else if (facts.datagramBytes() > 0) {
            findings.add(note(
                    "path MTU",
                    "datagrams of " + facts.datagramBytes() + " bytes get through, Ethernet carries "
                            + FULL_DATAGRAM_BYTES,
                    "Nothing need be done: each connection finds its size."));
        }
        return findings;
    }

    private static Finding ok(String what, String found) {
        return new Finding(what, found, null, false);
    }

    private static Finding note(String what, String found, String remedy) {
        return new Finding(what, found, remedy, false);
    }
}
