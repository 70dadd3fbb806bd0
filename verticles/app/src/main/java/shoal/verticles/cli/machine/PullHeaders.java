package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.order.Order;
import shoal.verticles.web.BearerTokens;

/** A pull runs in the machine, which has the variables of its own start. This brings it the shell's token, and tells what else differs. */
final class PullHeaders {
    private PullHeaders() {}

    static Map<String, String> of(
            Environment environment, @Nullable MachineStore machine, Map<String, String> shell, Consumer<String> notes)
            throws IOException {
        var headers = new HashMap<>(Map.of(LocalProof.HEADER, LocalProof.value(environment.localSecret())));
        if (machine == null) {
            return headers;
        }
        Map<String, String> there;
        try {
            there = machine.give(new Order.Variables()).values();
        } catch (IOException earlierVersion) {
            return headers;
        }
        SortedMap<String, String> here = new EnvironmentSettings(shell).ofDownloads();
        var differing = new ArrayList<String>();
        for (Map.Entry<String, String> each : here.entrySet()) {
            if (!there.getOrDefault(each.getKey(), "").equals(each.getValue())) {
                differing.add(each.getKey());
            }
        }
        if (!differing.isEmpty()) {
            notes.accept("Shoal was started without this shell's " + String.join(", ", differing)
                    + ". To take them: shoal restart, or for a service shoal service install");
        }
        List<String> unset = there.keySet().stream()
                .filter(name -> !shell.isEmpty() && !here.containsKey(name))
                .sorted()
                .toList();
        if (!unset.isEmpty()) {
            notes.accept("Shoal was started with " + String.join(", ", unset)
                    + ", unlike this shell. To change that: shoal restart, or for a service shoal service install");
        }
        // The token is for the shell's hub, and must reach no other.
        if (Variable.HF_ENDPOINT.in(there).equals(Variable.HF_ENDPOINT.in(here))) {
            Stream.of(Variable.HF_TOKEN.name(), Variable.HUGGING_FACE_HUB_TOKEN.name())
                    .filter(name -> !shell.getOrDefault(name, "").isBlank())
                    .findFirst()
                    .ifPresent(name -> headers.put(
                            LocalProof.TOKEN_HEADER,
                            BearerTokens.parse(shell.getOrDefault(name, "").strip(), name)));
        }
        return headers;
    }
}
