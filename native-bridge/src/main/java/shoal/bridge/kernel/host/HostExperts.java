package shoal.bridge.kernel.host;

import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.LateExperts;
import shoal.bridge.kernel.MissingExpertException;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.Slot;

/**
 * Runs each chosen expert once, for all of its tokens. Their results are summed by rank at the end, so the order in which paged experts
 * arrive changes no bit. All layers share the scratch buffers.
 */
final class HostExperts {
    /**
     * One layer of one batch.
     *
     * @param order the assignments, each a token's row times {@code used} plus its rank, sorted by their expert in the upper half
     * @param starts where each chosen expert's assignments begin in that order, and the end
     * @param parts a result for each assignment
     */
    record Work(
            ExpertLayer layer,
            float[] in,
            float[] choices,
            long[] order,
            int[] starts,
            int used,
            float[] parts,
            Slot out) {
        int expert(int chosen) {
            return (int) (order[starts[chosen]] >> Integer.SIZE);
        }

        int[] experts() {
            return IntStream.range(0, starts.length - 1).map(this::expert).toArray();
        }

        int tokens(int chosen) {
            return starts[chosen + 1] - starts[chosen];
        }

        /** The sequences that have chosen one of these experts. */
        Set<SequenceMemory> sequences(int[] experts, BatchRows tokens) {
            return Arrays.stream(order)
                    .filter(each -> Arrays.stream(experts).anyMatch(expert -> expert == each >> Integer.SIZE))
                    .mapToObj(each -> tokens.sequence((int) each / used))
                    .collect(Collectors.toSet());
        }

        float[] gather(int chosen, float[] inputs) {
            int hidden = layer.hidden();
            for (int i = 0; i < tokens(chosen); i++) {
                System.arraycopy(in, (int) order[starts[chosen] + i] / used * hidden, inputs, i * hidden, hidden);
            }
            return inputs;
        }

        void scatter(int chosen, float[] results) {
            scatter(chosen, results, 0, layer.hidden());
        }

        /** Only columns from..to-1. */
        void scatter(int chosen, float[] results, int from, int to) {
            int hidden = layer.hidden();
            for (int i = 0; i < tokens(chosen); i++) {
                System.arraycopy(
                        results, i * hidden + from, parts, (int) order[starts[chosen] + i] * hidden + from, to - from);
            }
        }
    }

    /** One of a work's chosen experts, as a number in the layer that has its weights: a paged expert is a layer of its own. */
    record Task(int chosen, ExpertLayer layer, int expert) {}

    /** A thread takes a whole expert if each other one has so many times its work left. */
    private static final int EXPERTS_PER_THREAD = 8;

    /** Reading an expert takes about as long as computing so many tokens. */
    private static final int READING_TOKENS = 3;

    private final Map<Thread, ExpertArithmetic> alone = new ConcurrentHashMap<>();
    private final BuffersByWidth routerLogits = new BuffersByWidth();
    private final BuffersByWidth routerChoices = new BuffersByWidth();
    private final BuffersByWidth results = new BuffersByWidth();
    private final FusedExperts fused;
    private final ExpertArithmetic together;
    private final ExpertLookahead lookahead;
    private final MatrixProducts products;
    private final HostSlots slots;
    private final HostOperations operations;
    private final ComputePool pool;
    private final Offload offload;

    HostExperts(
            HostSlots slots, HostOperations operations, ComputePool pool, ExpertLookahead lookahead, Offload offload) {
        this.offload = offload;
        this.slots = slots;
        this.operations = operations;
        this.pool = pool;
        this.lookahead = lookahead;
        products = new MatrixProducts(operations, pool, Offload.NONE);
        together = new ExpertArithmetic(operations, pool, offload);
        fused = new FusedExperts(operations, pool);
    }

    void run(Op op, BatchRows tokens) {
        int rows = tokens.count();
        Work work = choose(op, rows);
        PagedWeights paged = work.layer().paged();
        if (paged == null) {
            runMapped(work, rows);
        } else {
            for (long each : work.order()) {
                paged.paging()
                        .chosen(tokens.sequence((int) each / work.used()), paged.layer(), (int) (each >> Integer.SIZE));
            }
            runPaged(work, paged, tokens, () -> lookahead.routed(op, work.choices(), rows));
        }
        sum(work, rows);
    }

    /** Finds each token's experts. The result is valid until the next call. */
    Work choose(Op op, int rows) {
        return switch (op) {
            case Op.Experts plain -> assign(op, plain.in(), route(plain, rows), plain.used(), plain.out(), rows);
            case ProductOp.Mixture routed ->
                assign(op, routed.in(), slots.read(routed.choices()), routed.used(), routed.out(), rows);
            default -> throw new IllegalArgumentException(op + " has no experts");
        };
    }

    private float[] route(Op.Experts op, int rows) {
        HostBuffer logits = routerLogits.of(op.experts());
        products.multiply(List.of(ExpertArithmetic.product(op.router(), 0, logits)), slots.buffer(op.in()), rows);
        float[] choices = routerChoices.of(2 * op.used()).overwrite(rows);
        pool.ranges(rows, pool.pieces(100L * rows * op.experts()), (from, to) -> {
            var router = new Router(
                    Routing.plain(Routing.Score.SOFTMAX, op.normalise()), op.experts(), op.used(), operations);
            for (int t = from; t < to; t++) {
                router.route(logits.values(), t, 0, choices);
            }
        });
        return choices;
    }

    private Work assign(Op op, Slot in, float[] choices, int used, Slot out, int rows) {
        ExpertLayer layer = Objects.requireNonNull(ExpertLayer.of(op));
        int hidden = in.width();
        long[] order = new long[rows * used];
        Arrays.setAll(order, i -> (long) choices[i / used * 2 * used + i % used] << Integer.SIZE | i);
        Arrays.sort(order);
        float[] parts = results.of(hidden).overwrite(order.length);
        int[] starts = new int[order.length + 1];
        int chosen = 0;
        for (int i = 1; i <= order.length; i++) {
            if (i == order.length || order[i] >> Integer.SIZE != order[i - 1] >> Integer.SIZE) {
                starts[++chosen] = i;
            }
        }
        return new Work(layer, slots.read(in), choices, order, Arrays.copyOf(starts, chosen + 1), used, parts, out);
    }

    /** Runs those of the chosen experts that the caller is responsible for, and returns how many that were. */
    int runOwn(Work work, int rows, IntPredicate isOwn) {
        var own = new ArrayList<Task>();
        for (int chosen = 0; chosen < work.starts().length - 1; chosen++) {
            if (isOwn.test(work.expert(chosen))) {
                own.add(new Task(chosen, work.layer(), work.expert(chosen)));
            }
        }
        run(work, own, rows);
        return own.size();
    }

    /** Adds up the results of all chosen experts. */
    void sum(Work work, int rows) {
        int hidden = work.layer().hidden();
        int used = work.used();
        float[] choices = work.choices();
        float[] parts = work.parts();
        float[] sums = slots.overwrite(work.out(), rows);
        pool.ranges(rows, pool.pieces(4L * rows * used * hidden), (from, to) -> {
            Arrays.fill(sums, from * hidden, to * hidden, 0f);
            for (int t = from; t < to; t++) {
                for (int rank = 0; rank < used; rank++) {
                    operations.addScaled(
                            choices[(2 * t + 1) * used + rank],
                            parts,
                            (t * used + rank) * hidden,
                            sums,
                            t * hidden,
                            hidden);
                }
            }
        });
    }

    private void runMapped(Work work, int rows) {
        ExpertLayer layer = work.layer();
        for (Op.Linear matrix : List.of(layer.gate(), layer.up(), layer.down())) {
            // This thread waits for all experts of a file that still arrives, so that they travel together.
            if (matrix.weights() instanceof HostWeights stacked && stacked.arriving() != null) {
                int each = stacked.rows() / layer.experts();
                stacked.await(
                        Arrays.stream(work.experts())
                                .map(expert -> expert * each)
                                .toArray(),
                        each);
            }
        }
        runOwn(work, rows, _ -> true);
    }

    /** @param asked runs once the experts are asked for, so that prefetches queue behind them */
    private void runPaged(Work work, PagedWeights paged, BatchRows tokens, Runnable asked) {
        int[] experts = work.experts();
        Map<Integer, CompletableFuture<float[]>> elsewhere = new HashMap<>();
        for (int i = 0; i < experts.length; i++) {
            int chosen = i;
            int count = work.tokens(chosen);
            CompletableFuture<float[]> result = paged.paging()
                    .computeElsewhere(
                            paged.layer(),
                            experts[i],
                            count,
                            () -> work.gather(
                                    chosen, new float[count * work.layer().hidden()]));
            if (result != null) {
                elsewhere.put(experts[i], result);
            }
        }
        runHere(
                work,
                paged,
                Arrays.stream(experts)
                        .filter(expert -> !elsewhere.containsKey(expert))
                        .toArray(),
                tokens,
                asked);
        var failed = IntStream.builder();
        elsewhere.forEach((expert, result) -> {
            try {
                work.scatter(Arrays.binarySearch(experts, expert), result.join());
            } catch (CompletionException | CancellationException _) {
                failed.add(expert);
            }
        });
        int[] fetched = failed.build().toArray();
        if (fetched.length > 0) {
            runHere(work, paged, fetched, tokens, () -> {});
        }
    }

    private void runHere(Work work, PagedWeights paged, int[] wanted, BatchRows tokens, Runnable asked) {
        int[] experts = work.experts();
        try (ExpertPaging.Turn turn = paged.paging().need(paged.layer(), wanted)) {
            asked.run();
            while (turn.awaited().length > 0) {
                List<Task> ready = next(turn, work, paged, tokens).stream()
                        .map(each -> new Task(
                                Arrays.binarySearch(experts, each.expert()),
                                work.layer().only(each),
                                0))
                        .toList();
                run(work, ready, tokens.count());
            }
        }
    }

    private static List<? extends ExpertPaging.Resident> next(
            ExpertPaging.Turn turn, Work work, PagedWeights paged, BatchRows tokens) {
        LateExperts watcher = paged.paging().watcher();
        try {
            List<? extends ExpertPaging.Resident> ready =
                    turn.next(watcher == null ? Long.MAX_VALUE : watcher.patienceNanos());
            if (ready.isEmpty() && watcher != null) {
                watcher.waiting(paged.layer(), turn.awaited(), work.sequences(turn.awaited(), tokens));
            }
            return ready;
        } catch (UncheckedIOException failure) {
            throw new MissingExpertException(failure, work.sequences(turn.failed(), tokens));
        }
    }

    private void run(Work work, List<Task> tasks, int rows) {
        if (rows == 1) {
            runShared(work, tasks, rows);
            return;
        }
        List<Task> largestFirst = tasks.stream()
                .sorted(Comparator.comparingInt(task -> -cost(work, task)))
                .toList();
        int shared = 0;
        for (int left = tasks.stream().mapToInt(task -> cost(work, task)).sum();
                left > 0 && cost(work, largestFirst.get(shared)) * EXPERTS_PER_THREAD * (pool.threads() - 1) > left;
                shared++) {
            left -= cost(work, largestFirst.get(shared));
        }
        runShared(work, largestFirst.subList(0, shared), rows);
        // Threads that take whole experts meet once for all of them, and each keeps its expert's rows in its cache.
        List<Task> whole = largestFirst.subList(shared, tasks.size());
        pool.run(
                whole.size(),
                i -> run(
                        work,
                        whole.get(i),
                        alone.computeIfAbsent(
                                Thread.currentThread(),
                                _ -> new ExpertArithmetic(operations, new ComputePool(1), offload))));
    }

    private static int cost(Work work, Task task) {
        return READING_TOKENS + work.tokens(task.chosen());
    }

    /** All threads work on each of these experts. */
    private void runShared(Work work, List<Task> tasks, int rows) {
        boolean fuses = offload == Offload.NONE && FusedExperts.takes(work.layer());
        for (int from = 0, to = 0; from < tasks.size(); from = to) {
            int tokens = work.tokens(tasks.get(to++).chosen());
            if (!fuses || tokens > FusedExperts.MOST_TOKENS) {
                run(work, tasks.get(from), together);
                continue;
            }
            for (; to < tasks.size() && tokens < FusedExperts.MOST_TOKENS_TOGETHER; to++) {
                tokens += work.tokens(tasks.get(to).chosen());
            }
            fused.run(work, tasks.subList(from, to), rows);
        }
    }

    private static void run(Work work, Task task, ExpertArithmetic arithmetic) {
        int tokens = work.tokens(task.chosen());
        work.gather(task.chosen(), arithmetic.input(task.layer().hidden(), tokens));
        work.scatter(task.chosen(), arithmetic.run(task.layer(), task.expert(), tokens));
    }
}
