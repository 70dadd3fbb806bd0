package shoal.bridge.kernel.host;

import java.io.UncheckedIOException;
import java.util.Arrays;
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
            int hidden = layer.hidden();
            for (int i = 0; i < tokens(chosen); i++) {
                System.arraycopy(results, i * hidden, parts, (int) order[starts[chosen] + i] * hidden, hidden);
            }
        }
    }

    /** With fewer, one expert that many tokens choose would keep the other threads waiting. */
    private static final int EXPERTS_PER_THREAD = 8;

    private record Purpose(String name, int width) {}

    private final Map<Thread, ExpertArithmetic> alone = new ConcurrentHashMap<>();
    private final Map<Purpose, HostBuffer> scratch = new HashMap<>();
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
        products = new MatrixProducts(operations, pool);
        together = new ExpertArithmetic(operations, pool, offload);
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
        HostBuffer logits = scratch("logits", op.experts());
        products.multiply(List.of(ExpertArithmetic.product(op.router(), 0, logits)), slots.buffer(op.in()), rows);
        float[] choices = scratch("choices", 2 * op.used()).overwrite(rows);
        var router = new Router(Routing.plain(Routing.Score.SOFTMAX, op.normalise()), op.experts(), op.used());
        for (int t = 0; t < rows; t++) {
            router.route(logits.values(), t, 0, choices);
        }
        return choices;
    }

    private Work assign(Op op, Slot in, float[] choices, int used, Slot out, int rows) {
        ExpertLayer layer = Objects.requireNonNull(ExpertLayer.of(op));
        int hidden = in.width();
        long[] order = new long[rows * used];
        Arrays.setAll(order, i -> (long) choices[i / used * 2 * used + i % used] << Integer.SIZE | i);
        Arrays.sort(order);
        float[] parts = scratch("parts", hidden).overwrite(order.length);
        int[] starts = IntStream.rangeClosed(0, order.length)
                .filter(i -> i == 0 || i == order.length || order[i] >> Integer.SIZE != order[i - 1] >> Integer.SIZE)
                .toArray();
        return new Work(layer, slots.read(in), choices, order, starts, used, parts, out);
    }

    /** Runs those of the chosen experts that the caller is responsible for, and returns how many that were. */
    int runOwn(Work work, int rows, IntPredicate isOwn) {
        int[] own = IntStream.range(0, work.starts().length - 1)
                .filter(chosen -> isOwn.test(work.expert(chosen)))
                .toArray();
        forEach(own.length, rows, (i, arithmetic) -> run(work, own[i], work.layer(), work.expert(own[i]), arithmetic));
        return own.length;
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
        forEach(
                work.starts().length - 1,
                rows,
                (chosen, arithmetic) -> run(work, chosen, layer, work.expert(chosen), arithmetic));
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
                List<? extends ExpertPaging.Resident> ready = next(turn, work, paged, tokens);
                forEach(
                        ready.size(),
                        tokens.count(),
                        (i, arithmetic) -> run(
                                work,
                                Arrays.binarySearch(experts, ready.get(i).expert()),
                                work.layer().only(ready.get(i)),
                                0,
                                arithmetic));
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

    private interface Body {
        void run(int index, ExpertArithmetic arithmetic);
    }

    private void forEach(int experts, int rows, Body body) {
        if (rows == 1 ? experts % pool.threads() == 0 : experts >= EXPERTS_PER_THREAD * pool.threads()) {
            // Threads that take whole experts meet once for the layer, and not several times for each expert.
            pool.run(
                    experts,
                    i -> body.run(
                            i,
                            alone.computeIfAbsent(
                                    Thread.currentThread(),
                                    _ -> new ExpertArithmetic(operations, new ComputePool(1), offload))));
        } else {
            for (int i = 0; i < experts; i++) {
                body.run(i, together);
            }
        }
    }

    private static void run(Work work, int chosen, ExpertLayer layer, int expert, ExpertArithmetic arithmetic) {
        work.gather(chosen, arithmetic.input(layer.hidden(), work.tokens(chosen)));
        work.scatter(chosen, arithmetic.run(layer, expert, work.tokens(chosen)));
    }

    private HostBuffer scratch(String name, int width) {
        return scratch.computeIfAbsent(new Purpose(name, width), purpose -> new HostBuffer(purpose.width()));
    }
}
