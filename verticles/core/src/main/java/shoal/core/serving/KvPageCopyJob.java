package shoal.core.serving;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvBackupSource;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageMessage;
import shoal.core.prefix.PrefixMessage;

/** Copies pages between running stages: each source offers its layers, and each target takes and appends them. */
final class KvPageCopyJob {
    private final KvTransferScheduler transfers;
    private final PrefixMessage.@Nullable Subject subject;
    private final KvMover.CopyPages wish;
    private final Consumer<KvMover.PagesCopied> done;
    private final PageMessage.Span span;
    private final Map<NodeId, Double> rates = new LinkedHashMap<>();
    private int appended;
    private boolean isOver;

    /** @param subject by which a target finds the pages on its own node; null lets all travel */
    KvPageCopyJob(
            KvTransferScheduler transfers,
            KvMover.CopyPages wish,
            PrefixMessage.@Nullable Subject subject,
            Consumer<KvMover.PagesCopied> done) {
        this.transfers = transfers;
        this.subject = subject;
        this.wish = wish;
        this.done = done;
        span = new PageMessage.Span(wish.from(), wish.to(), wish.snapshots());
    }

    /** @param tickets gives numbers that no peer can guess */
    void start(LongSupplier tickets) {
        for (KvMover.StageSession target : wish.targets()) {
            var sources = new LinkedHashMap<KvMover.StageSession, PageMessage.Source>();
            for (KvMover.StageSession source : wish.sources()) {
                if (source.sharedWith(target) instanceof LayerRange layers) {
                    sources.put(source, new PageMessage.Source(source.node(), layers, tickets.getAsLong()));
                }
            }
            Runnable offered = PendingKvRequests.afterAll(sources.size(), () -> append(target, sources));
            sources.forEach((stage, source) -> ask(
                    stage,
                    new PageMessage.Offer(
                                    place(stage),
                                    span,
                                    source.layers(),
                                    source.ticket(),
                                    target.node().id())
                            .toFrame(),
                    _ -> offered.run()));
        }
    }

    private KvCacheFrame.Prefix question(PageMessage.Append append, NodeId target, Set<KvMover.StageSession> sources) {
        if (subject == null) {
            return append.toFrame();
        }
        return new KvMessage.Seed(
                        subject,
                        sources.stream()
                                .map(source -> new KvBackupIndex.Key(
                                        new KvBackupSource(
                                                source.pipeline(),
                                                source.layers(),
                                                source.node().id()),
                                        source.session()))
                                .toList(),
                        append)
                .toFrame();
    }

    private void append(KvMover.StageSession target, Map<KvMover.StageSession, PageMessage.Source> offers) {
        List<PageMessage.Source> sources = List.copyOf(offers.values());
        var append = new PageMessage.Append(place(target), span, sources);
        ask(target, question(append, target.node().id(), offers.keySet()), measured -> {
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

    private static PrefixMessage.Place place(KvMover.StageSession stage) {
        return new PrefixMessage.Place(stage.pipeline(), stage.stage(), stage.session());
    }

    private void ask(KvMover.StageSession stage, KvCacheFrame.Prefix question, Consumer<List<Long>> then) {
        transfers.questions.ask(stage.node().id(), "", question, frame -> {
            if (PendingKvRequests.read(frame, PageMessage::of) instanceof PageMessage.Done answer) {
                then.accept(answer.bytesPerSecond());
            } else {
                end("pages were not copied: " + PendingKvRequests.whyNot(frame));
            }
        });
    }

    private void end(String failure) {
        if (!isOver) {
            isOver = true;
            done.accept(new KvMover.PagesCopied(wish, rates, failure));
        }
    }
}
