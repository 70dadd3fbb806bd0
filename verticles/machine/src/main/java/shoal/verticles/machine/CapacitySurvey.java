package shoal.verticles.machine;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.gguf.GgmlType;
import shoal.codec.wire.Right;
import shoal.core.placement.Offloading;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.launcher.Machine;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.MemberOrder;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.RoundTripProbe;

/** Asks each member for its capacity, and answers for this one. It needs neither a model nor a coordinator. One event loop. */
record CapacitySurvey(Machine.Running node, IntSupplier threads, LocalSwarmRecords book) {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration MEASURING_TIMEOUT = Duration.ofSeconds(30);

    void answerMembers() {
        node.bus().answerLocally(BusAddresses.CAPACITY, order -> own(order.types()));
    }

    /** @param types names of the tensor types whose speed is wanted */
    Future<Reply.Capacities> all(List<String> types) {
        var machines = new ArrayList<Reply.Capacity>();
        var absent = new ArrayList<String>();
        // Members that share a computer measure in turn.
        var turns = new HashMap<String, Future<?>>();
        List<Future<Reply.Capacity>> asked = book.roster().members().stream()
                .filter(member -> member.right().includes(Right.COMPUTE))
                .map(member -> ask(member.id(), List.of())
                        .compose(first -> {
                            String host = first.host();
                            Future<Reply.Capacity> measured = turns.getOrDefault(host, Future.succeededFuture())
                                    .transform(_ -> ask(member.id(), types))
                                    .otherwise(first);
                            turns.put(host, measured);
                            return measured;
                        })
                        .andThen(told -> {
                            if (told.succeeded()) {
                                machines.add(told.result().named(member.name()));
                            } else {
                                absent.add(member.name());
                            }
                        }))
                .toList();
        return Future.join(asked).transform(_ -> Future.succeededFuture(new Reply.Capacities(machines, absent)));
    }

    private Future<Reply.Capacity> ask(NodeId id, List<String> types) {
        if (id.equals(book.machine())) {
            return own(types);
        }

        return node.peers()
                .connect(id)
                .timeout(CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .compose(peer -> new MemberOrder.Capacity(types)
                        .sendTo(peer, types.isEmpty() ? CALL_TIMEOUT : MEASURING_TIMEOUT)
                        .compose(told -> RoundTripProbe.measure(peer).map(told::withRoundTrip)));
    }

    private Future<Reply.Capacity> own(List<String> types) {

        return capabilities().compose(told -> {
            var speeds = new LinkedHashMap<String, Long>();
            return Future.all(Stream.of(GgmlType.values())
                            .map(GgmlType::name)
                            .filter(types::contains)
                            .map(type -> node.bus()
                                    .ask(BusAddresses.PROBE_SPEED, type)
                                    .map(speed -> speeds.put(type, speed)))
                            .toList())
                    .map(_ -> told.measured(threads.getAsInt(), speeds));
        });
    }

    private Future<Reply.Capacity> capabilities() {
        NodeId id = book.machine();
        var request = new Envelope.Request(
                UUID.randomUUID().toString(), book.machine().toHex(), id.toHex(), new Command.GetCapabilities());
        return node.bus()
                .request(id, EnvelopeCodec.write(request), CALL_TIMEOUT)
                .compose(text -> EnvelopeCodec.readReply(text) instanceof Envelope.Success reply
                                && reply.result() instanceof Result.Capabilities told
                        ? Future.succeededFuture(new Reply.Capacity(
                                host(told.contact()),
                                told.memoryBytes(),
                                Offloading.of(told.devices()).bytes(),
                                Offloading.of(told.devices()).speedup(),
                                told.cores(),
                                told.cores(),
                                null,
                                null,
                                null))
                        : Future.failedFuture("it does not tell its capabilities"));
    }

    private static String host(Contact contact) {
        return contact.endpoints().stream()
                .filter(address -> address.peer() == null)
                .map(Endpoint::host)
                .distinct()
                .sorted()
                .reduce((one, other) -> one + " " + other)
                .orElse(contact.id().toHex());
    }
}
