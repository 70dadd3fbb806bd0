package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class PrefixCacheTest {
    private final PrefixCache kept = new PrefixCache();

    private Sequence keep(int pages) {
        Sequence sequence = sequence(1);
        Stream.generate(KvPagePool.Page::new).limit(pages).forEach(sequence.pages::add);
        kept.add(sequence);
        return sequence;
    }

    @Test
    void theSmallestGoesFirstAndAmongEqualsTheOldest() {
        List<Sequence> all = List.of(keep(3), keep(2), keep(2));
        assertSame(all.get(1), kept.evict(null, 3));
        assertSame(all.get(2), kept.evict(null, 3));
        assertEquals(List.of(all.getFirst()), kept.all());
    }

    @Test
    void aSequenceStaysIfItIsSparedAboutToBeForkedOrTooLarge() {
        Sequence spared = keep(1);
        keep(1).children = 1;
        Sequence large = keep(5);
        assertNull(kept.evict(spared, 4));
        assertSame(large, kept.evict(spared, 5));
    }

    @Test
    void aLongConversationOutlivesManySmallRequestsButNotAll() {
        Sequence conversation = keep(10);
        int small = 0;
        while (kept.contains(conversation) && small < 100) {
            keep(1);
            small++;
            kept.evict(null, 10);
        }
        assertEquals(10, small);
    }
}
