package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.group.GroupSchedule;
import shoal.codec.group.RowShares;

/** One helper's KV heads: the shape of its cache, and how its pages are cut from the leader's. */
final class HeadPages {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /** @param part its index in the leader's cache */
    private record Cut(int part, RowShares.Span heads) {}

    private final List<Cut> cuts = new ArrayList<>();
    private final int[] ownParts;
    private final CacheShape shape;

    HeadPages(StageProgram program, RowShares deal, int rank) {
        CacheShape whole = program.cache();
        ownParts = new int[whole.parts().size()];
        var parts = new ArrayList<CachePart>();
        for (int i = 0; i < ownParts.length; i++) {
            CachePart part = whole.part(i);
            RowShares.Span heads = deal.heads(rank, part.heads());
            ownParts[i] = parts.size();
            if (GroupSchedule.isDealt(program, i) && heads.count() > 0) {
                cuts.add(new Cut(i, heads));
                parts.add(CachePart.keysAndValues(part.layer(), heads.count(), part.size(), 0));
            }
        }
        shape = new CacheShape(whole.layers(), whole.kvHeads(), whole.headSize(), whole.type(), parts);
    }

    CacheShape shape() {
        return shape;
    }

    /** The helper's index of a part in which it has heads. */
    int ownPart(int leadersPart) {
        return ownParts[leadersPart];
    }

    /** On the leader: writes the helper's pages of positions first..end-1. The first begins a page. */
    void write(HostSequence whole, int first, int end, Outbox out) {
        for (int position = first; position < end; position += PAGE) {
            for (Cut cut : cuts) {
                MemorySegment page = whole.page(position);
                long bytes = PAGE
                        * whole.format().headBytes(whole.headSize(cut.part()))
                        * cut.heads().count();
                out.put(page, whole.keysOffset(cut.part(), cut.heads().first()), bytes);
                out.put(page, whole.valuesOffset(cut.part(), cut.heads().first()), bytes);
            }
        }
    }

    /** On the helper: takes what {@link #write} wrote. */
    void read(ByteBuffer in, HostSequence own, int first, int end) {
        int bytes = (int) shape.pageBytes();
        own.beginWrite(new StageBatch.Slice(own, first, end - first));
        for (int position = first; position < end && bytes > 0; position += PAGE) {
            own.page(position).copyFrom(MemorySegment.ofBuffer(in.slice(in.position(), bytes)));
            in.position(in.position() + bytes);
        }
        own.endWrite();
    }
}
