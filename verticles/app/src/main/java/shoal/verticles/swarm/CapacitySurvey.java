package shoal.verticles.swarm;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.gguf.GgmlType;
import shoal.codec.pipeline.Offloading;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.MembershipVerticle;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.RoundTrips;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Asks each member for its capacity, and answers for this one. It needs neither a model nor a coordinator. One event loop. */
record CapacitySurvey(RoleProcess.Running node, SwarmBook book) {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration MEASURING_TIMEOUT = Duration.ofSeconds(30);

    void answerMembers() {
        node.bus()
                .answerLocally(
                        Addresses.CAPACITY,
                        text -> own(JsonMapper.shared().readTree(text).path("types"))
                                .map(JsonNode::toString));
    }

    /** @param types names of the tensor types whose speed is wanted */
    Future<ObjectNode> all(JsonNode types) {
        ObjectNode answer = JsonMapper.shared().createObjectNode();
        ArrayNode machines = answer.putArray("machines");
        ArrayNode absent = answer.putArray("absent");
        // Members that share a computer measure in turn.
        var turns = new HashMap<String, Future<?>>();
        List<Future<ObjectNode>> asked = book.roster().members().stream()
                .filter(member -> member.right().includes(Right.COMPUTE))
                .map(member -> ask(member.id(), JsonMapper.shared().createArrayNode())
                        .compose(first -> {
                            String host = first.path("host").asString("");
                            Future<ObjectNode> measured = turns.getOrDefault(host, Future.succeededFuture())
                                    .transform(_ -> ask(member.id(), types))
                                    .otherwise(first);
                            turns.put(host, measured);
                            return measured;
                        })
                        .andThen(told -> {
                            if (told.succeeded()) {
                                machines.add(told.result().put("name", member.name()));
                            } else {
                                absent.add(member.name());
                            }
                        }))
                .toList();
        return Future.join(asked).transform(_ -> Future.succeededFuture(answer));
    }

    private Future<ObjectNode> ask(NodeId id, JsonNode types) {
        if (id.equals(book.machine())) {
            return own(types);
        }
        var order = new Frame.Order(MembershipVerticle.CAPACITY + "\"types\":" + types + "}");
        return node.peers()
                .connect(id)
                .timeout(CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .compose(peer -> peer.ask(StreamKind.MEMBERS, order, types.isEmpty() ? CALL_TIMEOUT : MEASURING_TIMEOUT)
                        .map(told -> (ObjectNode) JsonMapper.shared().readTree(((Frame.Order) told).json()))
                        // An older Shoal refuses the order, but tells the owner and the standby its memory.
                        .recover(_ -> capabilities(id))
                        .compose(told -> RoundTrips.measure(peer).map(nanos -> told.put("round_trip_nanos", nanos))));
    }

    private Future<ObjectNode> own(JsonNode types) {
        Set<String> wanted = types.valueStream().map(type -> type.asString("")).collect(Collectors.toSet());
        return capabilities(book.machine()).compose(told -> {
            ObjectNode speeds =
                    told.put("threads", node.profile().compute().threadCount()).putObject("speeds");
            return Future.all(Stream.of(GgmlType.values())
                            .map(GgmlType::name)
                            .filter(wanted::contains)
                            .map(type ->
                                    node.bus().ask(Addresses.PROBE_SPEED, type).map(speed -> speeds.put(type, speed)))
                            .toList())
                    .map(told);
        });
    }

    private Future<ObjectNode> capabilities(NodeId id) {
        var request = new Envelope.Request(
                UUID.randomUUID().toString(), book.machine().toHex(), id.toHex(), new Command.GetCapabilities());
        return node.bus()
                .request(id, EnvelopeCodec.write(request), CALL_TIMEOUT)
                .compose(text -> EnvelopeCodec.readReply(text) instanceof Envelope.Success reply
                                && reply.result() instanceof Result.Capabilities told
                        ? Future.succeededFuture(JsonMapper.shared()
                                .createObjectNode()
                                .put("host", host(told.contact()))
                                .put("memory_bytes", told.memoryBytes())
                                .put("gpu_bytes", Offloading.of(told.devices()).bytes())
                                .put(
                                        "gpu_speedup",
                                        Offloading.of(told.devices()).speedup())
                                .put("cores", told.cores())
                                .put("threads", told.cores()))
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
