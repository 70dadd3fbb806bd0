package shoal.verticles.launcher;

import java.io.PrintStream;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.quic.QuicEndpoint;
import tools.jackson.databind.json.JsonMapper;

/**
 * Tells a program that started this process what happens in it: one JSON object a line on standard output. The demo and tests read
 * it; {@code event} names the kind.
 */
final class Events {
    private static final JsonMapper JSON = JsonMapper.builder().build();

    private final PrintStream out;

    Events(PrintStream out) {
        this.out = out;
    }

    void listenTo(CommandBus bus) {
        bus.listen(
                BusAddresses.MILESTONE,
                reached -> emit("step", Map.of("number", stepNumber(reached.milestone()), "text", reached.text())));
        bus.listen(
                BusAddresses.FETCH_PROGRESS,
                progress -> emit(
                        "progress",
                        Map.of(
                                "name",
                                progress.name(),
                                "verified",
                                progress.verifiedBytes(),
                                "size",
                                progress.size(),
                                "bytes",
                                TransferMessage.Source.named(progress.bytesBySource()))));
        bus.listen(
                BusAddresses.SWARM_READY,
                ready -> emit(
                        "swarm_ready",
                        Map.of(
                                "model",
                                ready.model(),
                                "stages",
                                stages(ready.stages()),
                                "spares",
                                stages(ready.spares()))));
        bus.listen(
                BusAddresses.EXPERTS_PAGED,
                paged -> emit(
                        "experts",
                        Map.of(
                                "first_layer",
                                paged.layers().first(),
                                "map",
                                paged.map(),
                                "counts",
                                paged.counts(),
                                "by_holder",
                                paged.byHolder().entrySet().stream()
                                        .collect(Collectors.toMap(
                                                each -> each.getKey().toHex(), Map.Entry::getValue)))));
    }

    void ready(Machine machine) {
        QuicEndpoint quic = machine.running().peers();
        var fields = new LinkedHashMap<String, Object>();
        fields.put("role", machine.membership().role().text());
        fields.put("id", quic.nodeId().toHex());
        fields.put("pid", ProcessHandle.current().pid());
        fields.put("quic", quic.advertised().getFirst().toString());
        if (machine.api() instanceof String api) {
            fields.put("api", api);
        }
        if (machine.tracker() instanceof OwnTracker tracker) {
            fields.put("tracker", tracker.addresses().getFirst().toString());
        }
        if (machine.compute() instanceof ComputePart compute) {
            fields.put("kernels", compute.stages().kernelsName());
        }
        emit("ready", fields);
    }

    /** The demo shows these numbers, and programs that read the lines rely on them. */
    private static int stepNumber(StartupMilestone milestone) {
        return switch (milestone) {
            case STARTED_EMPTY -> 1;
            case DHT_JOINED -> 2;
            case NODE_FOUND -> 3;
            case HOLDINGS_CHECKED -> 4;
            case LOAD_SENT -> 5;
            case LOAD_RECEIVED -> 6;
            case LIST_ASKED -> 7;
            case LIST_ANSWERED -> 8;
            case METADATA_ASKED -> 9;
            case METADATA_RECEIVED -> 10;
            case FIRST_PIECE_ASKED -> 11;
            case FIRST_PIECE_RECEIVED -> 12;
            case PIECES_COMPLETE -> 13;
            case PIECES_CHECKED -> 14;
            case FILE_SAVED -> 15;
            case LAYERS_LOADED -> 16;
            case LOAD_ANNOUNCED -> 17;
            case LAYERS_COVERED -> 18;
            case SWARM_READY -> 19;
        };
    }

    private static List<Map<String, Object>> stages(List<LifecycleMessage.StageOf> stages) {
        return stages.stream()
                .map(stage -> Map.<String, Object>of(
                        "node",
                        stage.node().toHex(),
                        "layers",
                        List.of(stage.layers().first(), stage.layers().last())))
                .toList();
    }

    private void emit(String event, Map<String, ?> fields) {
        var object = new LinkedHashMap<String, Object>();
        object.put("event", event);
        object.putAll(fields);
        String line = JSON.writeValueAsString(object);
        synchronized (out) {
            out.println(line);
            out.flush();
        }
    }
}
