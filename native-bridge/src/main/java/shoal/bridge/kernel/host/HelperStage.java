package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntConsumer;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.group.GroupSchedule;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.group.MeshException;
import shoal.bridge.kernel.group.Step;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares;

/** Computes one helper's rows, heads and experts of a stage, batch after batch, as the leader orders. It reads no other weights. */
public final class HelperStage {
    private static final int MAX_SEQUENCES = 1 << 14;
    private static final int MAX_TOKENS = 1 << 16;

    private final StageProgram program;
    private final RowShares deal;
    private final int rank;
    private final List<Step> steps;
    private final HeadPages pages;
    private final HostCache cache;
    private final List<OwnPart> parts = new ArrayList<>();
    private final Map<Long, HostSequence> sequences = new HashMap<>();
    private final Outbox outbox = new Outbox();
    private int capacity;
    private IntConsumer computed = _ -> {};

    HelperStage(
            StageProgram program,
            RowShares deal,
            int rank,
            HostOperations operations,
            ComputePool pool,
            Offload offload) {
        this.program = program;
        this.deal = deal;
        this.rank = rank;
        steps = GroupSchedule.of(program);
        pages = new HeadPages(program, deal, rank);
        cache = new HostCache(pages.shape());
        for (int chunk = 0; chunk < 2; chunk++) {
            parts.add(new OwnPart(new HostInterpreter(program, cache, operations, pool, offload), rank, pages));
        }
    }

    /** All weights that this helper may read. */
    public List<HeldRows> rows() {
        return HeldRows.of(steps, deal, rank);
    }

    /** As {@link GroupSchedule#fingerprint}. */
    public Hash256 schedule() {
        return GroupSchedule.fingerprint(steps);
    }

    /**
     * Works for the leader until the mesh breaks or is closed. Then it drops its cache. It may be called only once.
     *
     * @param contextLength the leader's
     * @param computed is told the tokens of each batch
     * @return why it has ended
     */
    public MeshException serve(Mesh mesh, int contextLength, IntConsumer computed) {
        this.computed = computed;
        capacity = contextLength;
        try {
            while (true) {
                ByteBuffer orders = mesh.await(0);
                while (orders.hasRemaining()) {
                    obey(orders, mesh);
                }
            }
        } catch (MeshException ended) {
            return ended;
        } catch (MalformedException
                | IllegalArgumentException
                | IndexOutOfBoundsException
                | BufferUnderflowException wrong) {
            return new MeshException("an order could not be carried out: " + wrong.getMessage(), wrong);
        } finally {
            mesh.close();
            sequences.values().forEach(HostSequence::close);
            sequences.clear();
            cache.close();
        }
    }

    private void obey(ByteBuffer in, Mesh mesh) {
        switch (Order.values()[number(in, "order", 0, Order.values().length - 1)]) {
            case FORK -> {
                long id = in.getLong();
                HostSequence fork = sequence(in.getLong()).fork(in.getInt());
                sequence(id).close();
                sequences.put(id, fork);
            }
            case DROP -> {
                HostSequence dropped = sequences.remove(in.getLong());
                if (dropped != null) {
                    dropped.close();
                }
            }
            case PAGES -> {
                HostSequence sequence = sequence(in.getLong());
                int first = number(in, "first position", 0, sequence.length());
                int end = number(in, "last position", first + 1, capacity);
                long bytes = Math.ceilDiv(end - first, CacheShape.PAGE_POSITIONS)
                        * pages.shape().pageBytes();
                Bounds.requireRange("bytes of pages", bytes, 0, in.remaining());
                pages.read(in, sequence, first, end);
            }
            case BATCH -> compute(in, mesh);
        }
    }

    private void compute(ByteBuffer in, Mesh mesh) {
        var used = new ArrayList<Integer>();
        deal.shares().forEach(_ -> used.add(in.getInt()));
        var slices = new ArrayList<StageBatch.Slice>();
        int count = 0;
        for (int left = number(in, "slices", 1, MAX_SEQUENCES); left > 0; left--) {
            HostSequence sequence = sequence(in.getLong());
            int first = number(in, "first position", 0, sequence.length());
            int more = number(in, "tokens", 1, Math.min(capacity - first, MAX_TOKENS - count));
            slices.add(new StageBatch.Slice(sequence, first, more));
            count += more;
        }
        int[] wanted = new int[number(in, "rows of logits", 0, count)];
        for (int i = 0; i < wanted.length; i++) {
            wanted[i] = number(in, "row of logits", 0, count - 1);
        }
        MemorySegment finalStates = in.getInt() == 0 ? null : MemorySegment.NULL;
        int firstTokens = number(in, "tokens of the first chunk", 1, count);
        Bounds.requireRange("bytes behind a batch", in.remaining(), 0, 0);
        // The buffer's array is reused for the exchanges, so all of it has been read by now.
        var batch = new StageBatch(
                slices, null, null, wanted, new int[wanted.length], MemorySegment.NULL, null, finalStates);
        var pass = new GroupPass(steps, new Division(deal, used), mesh, outbox, _ -> {});
        pass.run(Chunks.of(batch, firstTokens, program), parts);
        computed.accept(count);
        mesh.send(0, outbox.clear().putLong(pass.dividedNanos()).message());
    }

    private HostSequence sequence(long id) {
        Bounds.requireRange("sequences", sequences.size(), 0, MAX_SEQUENCES);
        return sequences.computeIfAbsent(id, _ -> new HostSequence(cache, capacity));
    }

    private static int number(ByteBuffer in, String what, int least, int most) {
        int value = in.getInt();
        Bounds.requireRange(what, value, least, most);
        return value;
    }
}
