package shoal.bench.serving;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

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

    /** Rounding may change a close choice, after which two texts part. A wrong kernel changes the first words of most. */
    private static final int SAME_CHARACTERS = 12;

    private static final int LEAST_ALIKE = 6;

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
            List<String> texts = texts(server);
            CardRace.requireOnCard(server, card);
            return texts;
        });
        return compare(found, CardRig.visit(rig.shoal("text on the CPU", model, "cpu"), CardChecks::texts));
    }

    static String compare(List<String> found, List<String> expected) throws IOException {
        int[] same = IntStream.range(0, found.size())
                .map(at -> Arrays.mismatch(
                        found.get(at).toCharArray(), expected.get(at).toCharArray()))
                .toArray();
        long whole = IntStream.of(same).filter(count -> count < 0).count();
        long alike = whole
                + IntStream.of(same).filter(count -> count >= SAME_CHARACTERS).count();
        String finding = String.format(
                Locale.ROOT,
                "of %d answers at once, %d begin as the CPU's, and %d are the same throughout. The first: %s%s",
                found.size(),
                alike,
                whole,
                PROMPTS.getFirst(),
                found.getFirst().replaceAll("\\s+", " "));
        if (alike < LEAST_ALIKE) {
            throw new IOException(finding);
        }
        return finding;
    }

    private static List<String> texts(DailyServer server) throws Exception {
        return Completions.atOnce(PROMPTS.stream()
                .<Callable<String>>map(prompt -> () -> JsonMapper.shared()
                        .readTree(server.ask(
                                Completions.PATH,
                                JsonMapper.shared()
                                        .createObjectNode()
                                        .put("model", "default")
                                        .put("prompt", prompt)
                                        .put("temperature", 0)
                                        .put("max_tokens", TOKENS)))
                        .at("/choices/0/text")
                        .asString())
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
