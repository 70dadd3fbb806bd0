package shoal.verticles.machine.client;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.core.member.Member;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.RecordExchange;
import shoal.verticles.quic.QuicEndpoint;

/** Lets a command exchange the swarm's records with other members, while its own machine is off. */
public final class OfflineSync {
    /** A machine that is on answers well within this time. */
    private static final Duration PATIENCE = Duration.ofSeconds(3);

    private OfflineSync() {}

    /** Blocks, and returns the members that have answered. */
    public static List<Member> ofAll(Environment environment, LocalSwarmRecords book) throws IOException {
        Map<NodeId, List<Endpoint>> others = book.roster().members().stream()
                .filter(member -> !member.id().equals(book.machine()))
                .collect(Collectors.toMap(
                        Member::id,
                        member -> member.id().equals(book.owner())
                                ? book.roster().charter().addresses()
                                : member.addresses()));
        return of(environment, book, others).stream()
                .flatMap(id -> book.roster().member(id).stream())
                .toList();
    }

    static List<NodeId> of(Environment environment, LocalSwarmRecords book, Map<NodeId, List<Endpoint>> machines)
            throws IOException {
        Identity key = LocalSwarmRecords.machineKey(book.store());
        Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
        QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(
                vertx,
                key,
                QuicEndpoint.Settings.ofClient(environment.localSecret(), null, "shoal", book.admissionOfCommand()),
                environment.sockets()));
        try {
            InvitationRedemption.awaitRelays(endpoint, book.roster().charter().relays());
            Context context = vertx.getOrCreateContext();
            var exchange = new RecordExchange(context, book);
            var heard = new LinkedHashMap<NodeId, Future<Boolean>>();
            machines.forEach((id, addresses) -> heard.put(
                    id,
                    (addresses.isEmpty() ? endpoint.connect(id) : endpoint.connect(new Contact(id, addresses)))
                            .timeout(PATIENCE.toMillis(), TimeUnit.MILLISECONDS)
                            .compose(exchange::with)
                            .map(true)
                            .otherwise(false)));
            heard.values().removeIf(answer -> !BlockingWait.await(answer));
            return List.copyOf(heard.keySet());
        } finally {
            BlockingWait.close(endpoint, vertx);
        }
    }
}
