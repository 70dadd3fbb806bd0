package shoal.bench.serving;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Clients that each ask again as soon as they have an answer: 60 words that no cache has, and 16 tokens in reply. */
final class SteadyLoad implements AutoCloseable {
    static final int ANSWER_TOKENS = 16;
    private static final int PROMPT_WORDS = 60;
    private static final List<String> WORDS = List.of(
            "river stone garden market winter letter window bridge engine forest table morning paper island music doctor"
                    .split(" "));

    private final AtomicLong answered = new AtomicLong();
    private final AtomicLong failed = new AtomicLong();
    private final List<Thread> clients = new ArrayList<>();
    private volatile boolean isOver;

    /** @param count of the clients of each server */
    SteadyLoad(List<DailyServer> servers, int count) {
        for (DailyServer server : servers) {
            for (int client = 0; client < count; client++) {
                var random = new Random(clients.size());
                clients.add(Thread.ofPlatform().daemon().start(() -> ask(server, random)));
            }
        }
    }

    private void ask(DailyServer server, Random random) {
        while (!isOver) {
            ObjectNode body = JsonMapper.shared()
                    .createObjectNode()
                    .put("model", "default")
                    .put(
                            "prompt",
                            random.ints(PROMPT_WORDS, 0, WORDS.size())
                                    .mapToObj(WORDS::get)
                                    .collect(Collectors.joining(" ")))
                    .put("temperature", 0)
                    .put("max_tokens", ANSWER_TOKENS)
                    .put("ignore_eos", true);
            try {
                server.ask("/v1/completions", body);
                answered.incrementAndGet();
            } catch (IOException refused) {
                failed.addAndGet(isOver ? 0 : 1);
                return;
            }
        }
    }

    /** The requests a second over the next while. */
    double rate(Duration window) throws InterruptedException {
        long before = answered.get();
        Thread.sleep(window);
        return (answered.get() - before) * 1e9 / window.toNanos();
    }

    long failed() {
        return failed.get();
    }

    @Override
    public void close() {
        isOver = true;
    }
}
