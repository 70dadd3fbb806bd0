package shoal.codec.internal.serving;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.PageMessage;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.serving.EngineEffect;
import shoal.codec.serving.EngineInput;

/** Copies pages between running stages: each source offers its layers, and each target takes and appends them. */
final class PageCopyJob {
    private final KvQuestions questions;
    private final EngineEffect.CopyPages wish;
    private final Consumer<EngineInput.PagesCopied> done;
    private final PageMessage.Span span;
    private final Map<NodeId, Double> rates = new LinkedHashMap<>();
    private int appended;
    private boolean isOver;

    PageCopyJob(KvQuestions questions, EngineEffect.CopyPages wish, Consumer<EngineInput.PagesCopied> done) {
        this.questions = questions;
        this.wish = wish;
        this.done = done;
        span = new PageMessage.Span(wish.from(), wish.to(), wish.snapshots());
    }

    /** @param tickets gives numbers that no peer can guess */
    void start(LongSupplier tickets) {
        for (EngineEffect.StageSession target : wish.targets()) {
            var sources = new LinkedHashMap<EngineEffect.StageSession, PageMessage.Source>();
            for (EngineEffect.StageSession source : wish.sources()) {
                if (source.sharedWith(target) instanceof LayerRange layers) {
                    sources.put(source, new PageMessage.Source(source.node(), layers, tickets.getAsLong()));
                }
            }
            Runnable offered =
                    KvQuestions.afterAll(sources.size(), () -> append(target, List.copyOf(sources.values())));
            sources.forEach((stage, source) -> ask(
                    stage,
                    new PageMessage.Offer(
                            place(stage),
                            span,
                            source.layers(),
                            source.ticket(),
                            target.node().id()),
                    _ -> offered.run()));
        }
    }

    private void append(EngineEffect.StageSession target, List<PageMessage.Source> sources) {
        ask(target, new PageMessage.Append(place(target), span, sources), measured -> {
            for (int i = 0; i < Math.min(sources.size(), measured.size()); i++) {
                if (measured.get(i) > 0) {
                    rates.put(
                            (wish.goesToSections()
                                            ? target.node()
                                            : sources.get(i).node())
                                    .id(),
                            (double) measured.get(i));
                }
            }
            if (++appended == wish.targets().size()) {
                end("");
            }
        });
    }

    private static PrefixMessage.Place place(EngineEffect.StageSession stage) {
        return new PrefixMessage.Place(stage.pipeline(), stage.stage(), stage.session());
    }

    private void ask(EngineEffect.StageSession stage, PageMessage question, Consumer<List<Long>> then) {
        questions.ask(stage.node().id(), "", question.toFrame(), frame -> {
            if (KvQuestions.read(frame, PageMessage::of) instanceof PageMessage.Done answer) {
                then.accept(answer.bytesPerSecond());
            } else {
                end("pages were not copied: " + KvQuestions.whyNot(frame));
            }
        });
    }

    private void end(String failure) {
        if (!isOver) {
            isOver = true;
            done.accept(new EngineInput.PagesCopied(wish, rates, failure));
        }
    }
}
