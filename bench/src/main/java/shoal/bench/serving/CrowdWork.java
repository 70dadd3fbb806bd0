package shoal.bench.serving;

import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import shoal.verticles.testbed.HttpCrowd;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** What each client of a crowd asks for, in OpenAI's API. A request's number chooses its text, so all servers get the same ones. */
enum CrowdWork {
    /** A short question, with an answer of 8 to 24 tokens. */
    CHAT("/v1/chat/completions"),
    /** One passage of 20 to 80 words. */
    EMBEDDING("/v1/embeddings");

    private static final List<String> WORDS =
            List.of(("river trade harbour winter bread market bridge letter garden mountain "
                            + "teacher engine village music island window doctor forest paper journey castle farmer storm library")
                    .split(" "));

    final String path;

    CrowdWork(String path) {
        this.path = path;
    }

    ObjectNode request(String model, int number) {
        var random = new SplittableRandom(number);
        ObjectNode body = JsonMapper.shared().createObjectNode().put("model", model);
        if (this == EMBEDDING) {
            return body.put("input", words(random, random.nextInt(20, 81)));
        }
        body.putArray("messages")
                .addObject()
                .put("role", "user")
                .put("content", words(random, 5) + ": tell a long story with these words.");
        return body.put("temperature", 0).put("max_tokens", random.nextInt(8, 25));
    }

    private static String words(SplittableRandom random, int count) {
        return random.ints(count, 0, WORDS.size()).mapToObj(WORDS::get).collect(Collectors.joining(" "));
    }

    /** An error may follow the status 200, so the body decides. Parsing each vector would take time from the server. */
    boolean isAnswered(HttpCrowd.Reply reply) {
        return reply.status() == 200
                && reply.body().contains(this == CHAT ? "\"finish_reason\":\"" : "\"embedding\":[");
    }
}
