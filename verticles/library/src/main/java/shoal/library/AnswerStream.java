package shoal.library;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.ReplyEvent;
import shoal.library.ShoalException.Reason;

/**
 * An answer while it is generated. Iterating gives its text piece by piece, including what the model says between tool calls.
 *
 * {@snippet :
 * try (var stream = model.stream("Tell me a story.")) {
 *     stream.forEach(System.out::print);
 * }
 * }
 *
 * <p>One thread at a time reads it, and runs the tools; any thread may close it. A slow reader does not hold up other calls.
 */
public final class AnswerStream implements Iterable<String>, AutoCloseable {
    private final Jobs jobs;
    private final Consumer<Answer> onAnswer;
    private final List<Message> added = new ArrayList<>();
    private Consumer<String> onThought = _ -> {};
    private Request request;
    private Reply reply;
    private Answer.Usage usage = new Answer.Usage(0, 0, 0);
    private int rounds;
    private @Nullable String pending;
    private @Nullable Answer answer;
    private volatile Job job;
    private volatile boolean closed;

    AnswerStream(Jobs jobs, Request request, Consumer<Answer> onAnswer) {
        this.jobs = jobs;
        this.request = request;
        this.onAnswer = onAnswer;
        reply = new Reply(request.isChat());
        job = jobs.generate(request);
    }

    /**
     * Passes a reasoning model's thoughts on as they come, on the reading thread.
     *
     * @param listener gets each piece of a thought
     * @return this stream
     */
    public AnswerStream onThought(Consumer<String> listener) {
        onThought = Objects.requireNonNull(listener);
        return this;
    }

    /** {@return the pieces that have not been read yet} They end early if the stream is closed. */
    @Override
    public Iterator<String> iterator() {
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return advance();
            }

            @Override
            public String next() {
                if (pending == null && !advance()) {
                    throw new NoSuchElementException("the answer has ended");
                }
                String piece = Objects.requireNonNull(pending);
                pending = null;
                return piece;
            }
        };
    }

    /**
     * Waits for the rest of the answer.
     *
     * @return the whole answer, including what has been read
     * @throws ShoalException with {@link Reason#CANCELLED} if the stream was closed before its end
     */
    public Answer answer() {
        forEach(_ -> {});
        if (answer == null) {
            throw new ShoalException(Reason.CANCELLED, "the stream was closed before the answer was complete");
        }
        return answer;
    }

    /** Cancels the generation, if it still runs. */
    @Override
    public void close() {
        closed = true;
        job.fail(Reason.CANCELLED, "the stream was closed");
    }

    /** Waits until a piece is pending, and tells whether one is. */
    private boolean advance() {
        try {
            while (pending == null && answer == null && !closed) {
                switch (job.next()) {
                    case Job.Piece(ReplyEvent event) -> read(event);
                    case Job.Ended ended -> endRound(ended);
                }
            }
        } catch (RuntimeException | Error failure) {
            boolean wasClosed = closed && failure instanceof ShoalException own && own.reason() == Reason.CANCELLED;
            if (!wasClosed) {
                job.fail(failure); // The generation stops, and a further read fails again.
                throw failure;
            }
        }
        return pending != null && !closed;
    }

    private void read(ReplyEvent event) {
        String text = reply.add(event);
        if (event instanceof ReplyEvent.Thought(String thought)) {
            onThought.accept(thought);
        } else if (!text.isEmpty()) {
            pending = text;
        }
    }

    private void endRound(Job.Ended ended) {
        Message said = reply.message();
        Toolbox tools = request.options().toolbox();
        usage = usage.plus(ended.usage());
        if (said.toolCalls().isEmpty() || tools.methods().isEmpty() || ended.cutOff()) {
            added.add(said);
            Answer.Finish whole = said.toolCalls().isEmpty() ? Answer.Finish.STOP : Answer.Finish.TOOL_CALLS;
            answer = new Answer(added, ended.cutOff() ? Answer.Finish.LENGTH : whole, usage, ended.model());
            onAnswer.accept(answer);
            return;
        }
        if (++rounds > tools.maxRounds()) {
            throw new ShoalException(
                    Reason.TOO_MANY_TOOL_ROUNDS,
                    "the model still calls " + said.toolCalls().getFirst().name() + " after " + tools.maxRounds()
                            + " rounds of tool calls; raise Options.maxToolRounds, or let the tools give clearer results");
        }
        var round = new ArrayList<>(List.of(said));
        for (ToolCall call : said.toolCalls()) {
            if (closed) {
                return;
            }
            job.check();
            jobs.requireOpen();
            round.add(Message.toolResult(call.id(), tools.run(call)));
        }
        added.addAll(round);
        request = request.followedBy(round);
        reply = new Reply(true);
        job = jobs.generate(request);
        if (closed) {
            close(); // Another thread has closed the previous job only.
        }
    }
}
