package shoal.testkit.cluster;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.DoublePredicate;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PageMessage;
import shoal.core.prefix.PrefixChoice;
import shoal.core.prefix.PrefixMessage;
import shoal.testkit.cluster.SimStreams.End;

/** Answers questions about KV pages as a node does. Pages take their time on its disk and its link. */
final class SimKvNode {

    private static final long LOAN_NANOS = Duration.ofMinutes(15).toNanos();
    private static final double WORD_SECONDS = 5;

    record Asker(End stream, Consumer<Frame> tell) {
        void answer(PrefixMessage answer) {
            tell.accept(answer.toFrame());
        }

        void doneIf(boolean isDone) {
            tell.accept(
                    isDone
                            ? new PrefixMessage.Done().toFrame()
                            : new ConnectionFrame.Refused(ErrorCode.NOT_FOUND, "a node has refused"));
        }
    }

    private record Cut(PrefixMessage.Subject subject, LayerRange layers, List<Long> entries, long untilNanos) {}

    private final SimNode node;
    private final SimHost host;
    private final SimModel model;
    private final Cluster cluster;
    private final SimKvDisk disk;
    private final Map<Hash256, Cut> loans = new HashMap<>();
    private final Map<Long, List<Long>> offers = new HashMap<>();
    private final ArrayDeque<Consumer<Runnable>> writes = new ArrayDeque<>();
    private int cuts;

    /** When this process first said what it has. */
    private long foundNanos = Long.MAX_VALUE;

    SimKvNode(SimNode node, SimModel model) {
        this.node = node;
        this.model = model;
        host = node.host;
        cluster = host.cluster;
        disk = host.kvDisk(model);
    }

    void serve(Frame frame, Asker asker) {
        if (KvMessage.isIn(frame)) {
            serve(KvMessage.of(frame), asker);
        } else if (PageMessage.isIn(frame)) {
            serve(PageMessage.of(frame), asker);
        } else {
            serve(PrefixMessage.of(frame), asker);
        }
    }

    private void serve(KvMessage question, Asker asker) {
        switch (question) {
            case KvMessage.Scoped scoped -> serve(scoped.question(), asker);
            case KvMessage.MirrorBackup wish -> node.backups.mirror(wish, asker);
            case KvMessage.Seed seed -> append(seed.append(), source -> node.backups.held(seed, source), asker);
            case KvMessage.Renew(Hash256 root) -> {
                loans.computeIfPresent(
                        root,
                        (_, cut) -> new Cut(
                                cut.subject,
                                cut.layers,
                                cut.entries,
                                host.process().nowNanos() + LOAN_NANOS));
                asker.doneIf(true);
            }
            default -> throw new Violation("a node is asked " + question);
        }
    }

    private void serve(PrefixMessage question, Asker asker) {
        switch (question) {
            case PrefixMessage.Find(var subject) -> {
                node.backups.advanceMirrors(true);
                foundNanos = Math.min(foundNanos, cluster.simulation.nowNanos());
                asker.answer(new PrefixMessage.Found(host.spec.cache(), disk.coverages(subject)));
            }
            case PrefixMessage.FindMade _ -> asker.answer(new PrefixMessage.Found(host.spec.cache(), List.of()));
            case PrefixMessage.Lacks(var subject, var layers) ->
                asker.answer(new PrefixMessage.Held(disk.continuation(subject, layers)));
            case PrefixMessage.Lend(var subject, var layers) -> lend(subject, layers, 0, asker);
            case PrefixMessage.LendRest(var subject, var layers, int from)
            when disk.longest(subject, layers) > from ->
                lend(subject.upTo(disk.longest(subject, layers)), layers, from, asker);
            case PrefixMessage.Return(Hash256 root) -> asker.doneIf(loans.remove(root) != null);
            case PrefixMessage.Mirror mirror -> fetch(List.of(mirror.loan()), true, asker, () -> asker.doneIf(true));
            case PrefixMessage.Keep(var subject, var place)
            when stage(place) instanceof StageModel stage -> keep(subject, stage, place.session(), asker);
            case PrefixMessage.Restore wish
            when stage(wish.place()) instanceof StageModel stage ->
                fetch(wish.loans(), false, asker, () -> restore(wish, stage, asker));
            default -> asker.doneIf(false);
        }
    }

    private @Nullable StageModel stage(PrefixMessage.Place place) {
        return node.stage(place.pipeline(), place.stage());
    }

    private void keep(PrefixMessage.Subject asked, StageModel stage, long session, Asker asker) {
        int length = Math.min(
                asked.pages().positions(),
                stage.length(session) / PageHashes.PAGE_POSITIONS * PageHashes.PAGE_POSITIONS);
        List<Long> fork = stage.entries(session, 0, length);
        writes.add(next -> {
            if (length == 0
                    || !PrefixChoice.isWorthKeeping(
                            length, disk.longest(asked, stage.layers), Math.max(8, model.leastKept()))) {
                asker.doneIf(true);
                next.run();
                return;
            }
            int from = Math.min(disk.continuation(asked, stage.layers), length - PageHashes.PAGE_POSITIONS);
            work(diskSeconds(stage.layers, length - from), asker, () -> {
                disk.write(asked.upTo(length), stage.layers, fork.subList(from, length), false);
                asker.doneIf(true);
                next.run();
            });
        });
        if (writes.size() == 1) {
            writeNext();
        }
    }

    private void writeNext() {
        if (!writes.isEmpty()) {
            writes.getFirst().accept(() -> {
                writes.remove();
                writeNext();
            });
        }
    }

    /** Only an eviction since this node's answer, or a restart, excuses a coordinator that counts on a file that is not here. */
    private @Nullable List<Long> read(PrefixMessage.Subject subject, LayerRange layers, Asker asker) {
        List<Long> entries = disk.read(subject, layers);
        if (entries == null) {
            Violation.unless(
                    disk.evictedNanos >= foundNanos || foundNanos == Long.MAX_VALUE,
                    "a restore relies on a file that " + host + " lacks");
            asker.doneIf(false);
        }
        return entries;
    }

    private void lend(PrefixMessage.Subject subject, LayerRange layers, int from, Asker asker) {
        if (host.fullDisks > 0) {
            asker.doneIf(false);
        } else if (read(subject, layers, asker) instanceof List<Long> entries) {
            work(diskSeconds(layers, entries.size() - from), asker, () -> {
                Hash256 root =
                        Hash256.sha256((cuts++ + " " + cluster.simulation.nowNanos()).getBytes(StandardCharsets.UTF_8));
                loans.put(
                        root,
                        new Cut(
                                subject,
                                layers,
                                entries.subList(from, entries.size()),
                                host.process().nowNanos() + LOAN_NANOS));
                asker.answer(new PrefixMessage.Lent(new PrefixMessage.Loan(
                        host.id, root, model.sizes.kvBytes(layers, entries.size() - from), List.of())));
            });
        }
    }

    /** Null once the loan has ended, and while its lender is out of reach. */
    private @Nullable Cut lent(PrefixMessage.Loan loan) {
        SimHost lender = cluster.host(loan.lender());
        return reaches(lender)
                        && model.node(lender).kv.loans.get(loan.piecesRoot()) instanceof Cut cut
                        && lender.process().nowNanos() < cut.untilNanos
                ? cut
                : null;
    }

    private boolean reaches(SimHost other) {
        return other.process().runs() && cluster.streams.reaches(other, host);
    }

    private void fetch(List<PrefixMessage.Loan> all, boolean isMirror, Asker asker, Runnable then) {
        if (all.isEmpty()) {
            then.run();
            return;
        }
        PrefixMessage.Loan loan = all.getFirst();
        if (!(lent(loan) instanceof Cut cut)
                || !disk.makeRoom(
                        cut.subject, cut.layers, cut.subject.pages().positions() - cut.entries.size(), isMirror)) {
            asker.doneIf(false);
            return;
        }
        Violation.unless(!isMirror || !host.spec.stranger(), "a stranger is made a mirror");
        cluster.reach(KvCounts.Event.LENT);
        double seconds = model.sizes.linkSeconds(
                loan.size(), host.hardware(), cluster.host(loan.lender()).hardware());
        DoublePredicate flows = step -> {
            cluster.kv.copiedBytes += (long) (loan.size() * step / seconds);
            return lent(loan) != null;
        };
        work(seconds, asker, flows, () -> {
            if (disk.write(cut.subject, cut.layers, cut.entries, isMirror)) {
                fetch(all.subList(1, all.size()), isMirror, asker, then);
            } else {
                asker.doneIf(false);
            }
        });
    }

    private void restore(PrefixMessage.Restore wish, StageModel stage, Asker asker) {
        if (!(read(wish.subject(), stage.layers, asker) instanceof List<Long> entries)) {
            return;
        }
        long session = wish.place().session();
        work(
                diskSeconds(stage.layers, entries.size()),
                asker,
                () -> node.inTurn(0, () -> {
                    if (stage(wish.place()) == stage && !stage.sessions().contains(session)) {
                        stage.restore(session, entries);
                        node.backups.grown(stage, session, 0);
                        cluster.reach(Scenario.Trait.PREFIXES);
                        host.tell("restores " + entries.size() + " positions from the disks");
                    }
                    if (stage.length(session) < entries.size()) {
                        asker.doneIf(false);
                    } else {
                        asker.answer(new PrefixMessage.Held(node.backups.reach(stage, session, entries.size())));
                    }
                }));
    }

    private void serve(PageMessage question, Asker asker) {
        switch (question) {
            case PageMessage.Offer wish
            when stage(wish.place()) instanceof StageModel stage
                    && stage.length(wish.place().session()) >= wish.span().to() -> {
                offers.put(
                        wish.ticket(),
                        stage.entries(
                                wish.place().session(),
                                wish.span().from(),
                                wish.span().to()));
                asker.tell.accept(new PageMessage.Done(List.of()).toFrame());
            }
            case PageMessage.Append wish -> append(wish, _ -> List.of(), asker);
            default -> asker.doneIf(false);
        }
    }

    /** The sources share this node's link. */
    private void append(PageMessage.Append wish, Function<PageMessage.Source, List<Long>> held, Asker asker) {
        if (!(stage(wish.place()) instanceof StageModel stage)) {
            asker.doneIf(false);
            return;
        }
        var taken = new HashSet<List<Long>>();
        var bytes = new ArrayList<Long>();
        var seconds = new ArrayList<Double>();
        for (PageMessage.Source source : wish.sources()) {
            SimHost from = cluster.host(source.node().id());
            if (!reaches(from) || !(model.node(from).kv.offers.remove(source.ticket()) instanceof List<Long> entries)) {
                asker.doneIf(false);
                return;
            }
            List<Long> own = from == host ? entries : held.apply(source);
            taken.add(Stream.concat(own.stream(), entries.stream().skip(own.size()))
                    .toList());
            bytes.add(model.sizes.kvBytes(source.layers(), entries.size() - own.size()));
            seconds.add(bytes.getLast() / from.hardware().link());
        }
        Violation.unless(taken.size() == 1, "stages hold different pages of one prompt");
        long all = bytes.stream().mapToLong(Long::longValue).sum();
        seconds.replaceAll(own -> Math.max(own, all / host.hardware().link()));
        cluster.kv.sectionBytes += all;
        cluster.kv.seedBytes += stage.isSection ? all : 0;
        cluster.reach(KvCounts.Event.PREFILLED_TOGETHER);
        work(Collections.max(seconds), asker, () -> {
            if (stage.append(
                    wish.place().session(), wish.span().from(), taken.iterator().next(), stage.isSection)) {
                node.backups.grown(stage, wish.place().session(), 0);
                asker.tell.accept(new PageMessage.Done(IntStream.range(0, bytes.size())
                                .mapToObj(i -> (long) (bytes.get(i) / seconds.get(i)))
                                .toList())
                        .toFrame());
            } else {
                asker.doneIf(false);
            }
        });
    }

    private double diskSeconds(LayerRange layers, int positions) {
        return model.sizes.isReal()
                ? model.sizes.kvBytes(layers, positions) / host.hardware().disk()
                : 0.005;
    }

    private void work(double seconds, Asker asker, Runnable then) {
        work(seconds, asker, _ -> true, then);
    }

    /** Takes so long, and reports its progress. @param flows takes each step's seconds, and says whether the work goes on */
    private void work(double seconds, Asker asker, DoublePredicate flows, Runnable then) {
        double step = Math.min(seconds, WORD_SECONDS);
        host.process().after((long) (1000 * step), () -> {
            cluster.worked();
            if (!flows.test(step)) {
                asker.tell.accept(new ConnectionFrame.Refused(ErrorCode.LOST, "a loan has ended"));
            } else if (seconds > step) {
                asker.tell.accept(new KvMessage.Working((int) (seconds - step)).toFrame());
                work(seconds - step, asker, flows, then);
            } else {
                then.run();
            }
        });
    }
}
