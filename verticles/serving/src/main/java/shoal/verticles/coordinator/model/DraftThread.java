package shoal.verticles.coordinator.model;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.text.Tokenizer;
import shoal.core.draft.Proposal;
import shoal.core.scheduling.SchedulerEffect;
import shoal.core.serving.EngineEffect;
import shoal.engine.generate.DraftAnswers;
import shoal.engine.sampling.TokenHistory;

/** Answers the scheduler's questions for drafts, away from the event loop. It owns the draft model, and has a thread only while it is asked. */
public final class DraftThread implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DraftThread.class);

    private final ExecutorService thread = new ThreadPoolExecutor(
            0,
            1,
            10,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            Thread.ofPlatform().daemon().name("draft").factory());
    private final LongConsumer memory;

    /** On the event loop. */
    private @Nullable DraftModel model;
    // On the thread.
    private final Map<Long, DraftAnswers> bySession = new HashMap<>();
    private boolean warned;

    /** @param memory is told the draft model's bytes, at each change */
    public DraftThread(LongConsumer memory) {
        this.memory = memory;
    }

    public boolean hasModel() {
        return model != null;
    }

    /** Replaces the draft model. The former one is closed after its last answer. */
    public void use(@Nullable DraftModel next) {
        if (model != null) {
            thread.execute(model::close);
        }
        boolean hadModel = hasModel();
        model = thread.isShutdown() ? null : next;
        if (hadModel || hasModel()) {
            memory.accept(model == null ? 0 : model.memoryBytes());
        }
        if (next != null && model == null) {
            next.close();
        }
    }

    /** Every question is answered, on the thread. A failure costs only its drafts. */
    public void ask(EngineEffect.Draft question, Tokenizer vocabulary, Consumer<List<Proposal>> answer) {
        if (thread.isShutdown()) {
            return;
        }
        SchedulerEffect.Draft wish = question.wish();
        DraftModel asked = wish.most() > 0 ? model : null;
        thread.execute(() -> {
            List<Proposal> drafts = List.of();
            try {
                var history = new TokenHistory(question.promptSize());
                wish.tokens().forEach(history::add);
                bySession.keySet().retainAll(question.running());
                drafts = bySession
                        .computeIfAbsent(wish.session(), _ -> new DraftAnswers(wish.sampling(), vocabulary))
                        .after(history, wish.sure(), asked == null ? null : asked.drafterOf(question));
            } catch (RuntimeException failure) {
                if (!warned) {
                    LOG.warn("drafting has failed, and the text stays the same: {}", failure.getMessage());
                }
                warned = true;
            } finally {
                answer.accept(drafts);
            }
        });
    }

    @Override
    public void close() {
        use(null);
        thread.shutdown();
    }
}
