package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Finds out whether Shoal computes rightly on a card. Each check returns its finding, or throws what is wrong. */
record CardChecks(CardRig rig, Card card) {
    private static final List<String> PROMPTS = List.of(
            "Once upon a time, there was a little",
            "One day, a girl named Lily went to the",
            "The old dog wanted to",
            "Tom and his mother baked a",
            "In a small town by the sea, there lived a",
            "The bird flew over the",
            "It was a cold morning, and the",
            "At the end of the day, they");

    private static final int TOKENS = 40;

    /** Rounding may change a choice between tokens whose logarithms of probability are so near, after which two texts part. */
    private static final double CLOSE = 1;

    private static final int RIVAL_TOKENS = 5;

    /** Where many tokens nearly tie, a right choice may be beyond those that the CPU lists. */
    private static final int MOST_UNEXPLAINED = 1;

    /** A tiny model of each family and type, on each GPU. */
    String doctor() throws IOException, InterruptedException {
        Path file = rig.logs().resolve("doctor.json");
        Files.deleteIfExists(file);
        rig.runShoal("doctor", "doctor", "--report=" + file, "--listen-addr=127.0.0.1", "--store=" + rig.scratch());
        if (!Files.exists(file)) {
            throw new IOException("it wrote no report: " + DailyServer.lastLine(rig.read("doctor")));
        }
        return judge(JsonMapper.shared().readTree(file), card);
    }

    /** @param report of {@code doctor --report} */
    static String judge(JsonNode report, Card card) throws IOException {
        var found = new ArrayList<String>();
        var wrong = new ArrayList<String>();
        for (JsonNode device : report.path("devices")) {
            if (!device.has("trial")) {
                continue;
            }
            String name =
                    device.path("id").asString() + " (" + device.path("driver").asString() + ")";
            if (!device.at("/trial/fault").asString("").isEmpty()) {
                wrong.add(name + ": " + device.at("/trial/fault").asString());
            }
            var refused = new ArrayList<String>();
            int right = 0;
            for (var model : device.path("models").properties()) {
                String result = model.getValue().asString();
                if (result.startsWith("ok")) {
                    right++;
                } else if (result.startsWith("WRONG") || model.getKey().equals("the next")) {
                    wrong.add(name + ", " + model.getKey() + ": " + result);
                } else {
                    refused.add(model.getKey());
                }
            }
            found.add(name + " computes " + right + " families and types rightly"
                    + (refused.isEmpty() ? "" : ", and refuses " + String.join(", ", refused)));
        }
        if (found.isEmpty() && !card.equals(Card.NONE)) {
            wrong.add("Shoal does not find " + card.name());
        }
        if (!wrong.isEmpty()) {
            wrong.addAll(found);
            throw new IOException(String.join("; ", wrong));
        }
        return found.isEmpty() ? "there is no GPU to try" : String.join("; ", found);
    }

    /** Eight greedy answers at once, beside those of Shoal's own kernels for the CPU. */
    String text(Path model) throws Exception {
        List<String> found = CardRig.visit(rig.shoal("text on the card", model, card.forShoal()), server -> {
            List<JsonNode> choices = choices(server, false);
            CardRace.requireOnCard(server, card);
            return choices.stream()
                    .map(choice -> choice.path("text").asString())
                    .toList();
        });
        return compare(found, CardRig.visit(rig.shoal("text on the CPU", model, "cpu"), cpu -> choices(cpu, true)));
    }

    /** @param expected the CPU's choices in OpenAI's form, with their probabilities */
    static String compare(List<String> found, List<JsonNode> expected) throws IOException {
        int same = 0;
        int close = 0;
        for (int at = 0; at < found.size(); at++) {
            if (found.get(at).equals(expected.get(at).path("text").asString())) {
                same++;
            } else if (partsAtACloseChoice(found.get(at), expected.get(at).path("logprobs"))) {
                close++;
            }
        }
        String finding = "of " + found.size() + " answers at once, " + same + " are the CPU's, and " + close
                + " part from it at a close choice. The first: " + PROMPTS.getFirst()
                + found.getFirst().replaceAll("\\s+", " ");
        if (found.size() - same - close > MOST_UNEXPLAINED) {
            throw new IOException(finding);
        }
        return finding;
    }

    private static boolean partsAtACloseChoice(String found, JsonNode logprobs) {
        int offset = 0;
        for (int at = 0; at < logprobs.path("tokens").size(); at++) {
            String token = logprobs.path("tokens").path(at).asString();
            double least = logprobs.path("token_logprobs").path(at).asDouble() - CLOSE;
            boolean agrees = found.startsWith(token, offset);
            for (var rival : logprobs.path("top_logprobs").path(at).properties()) {
                // One token may be the beginning of another, and the longer one then tells which was chosen.
                if (rival.getValue().asDouble() >= least
                        && rival.getKey().length() > (agrees ? token.length() : 0)
                        && found.startsWith(rival.getKey(), offset)) {
                    return true;
                }
            }
            if (!agrees) {
                return false;
            }
            offset += token.length();
        }
        return false;
    }

    /** The card is not asked for probabilities, so that it chooses its tokens as it does for users. */
    private static List<JsonNode> choices(DailyServer server, boolean withProbabilities) throws Exception {
        return Completions.atOnce(PROMPTS.stream()
                .<Callable<JsonNode>>map(prompt -> () -> {
                    ObjectNode body = JsonMapper.shared()
                            .createObjectNode()
                            .put("model", "default")
                            .put("prompt", prompt)
                            .put("temperature", 0)
                            .put("max_tokens", TOKENS);
                    return JsonMapper.shared()
                            .readTree(server.ask(
                                    Completions.PATH, withProbabilities ? body.put("logprobs", RIVAL_TOKENS) : body))
                            .at("/choices/0");
                })
                .toList());
    }

    /** Shoal's own kernels for NVIDIA, which need no ggml. If they fail, the portable ones tell whose fault it is. */
    String ownKernels() throws IOException, InterruptedException {
        if (!card.name().startsWith("CUDA")) {
            return "they need a card of NVIDIA, and a llama.cpp that was built for CUDA";
        }
        String device = "--device=cuda:" + card.name().substring("CUDA".length());
        int code = rig.runShoal("kernels", "bench", "gpu", device, "--check", "--types=Q4_K_S", "--rounds=1");
        String log = rig.read("kernels");
        String said = log.substring(Math.max(0, log.indexOf("settings: "))).stripTrailing();
        if (code == 0) {
            return said;
        }
        int portable = rig.runShoal("portable kernels", "bench", "gpu", device, "--check", "--tiny", "--portable");
        throw new IOException(
                said + "\nThe portable kernels without graphs " + (portable == 0 ? "are right." : "fail too."));
    }
}
