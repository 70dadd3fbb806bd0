package shoal.codec.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A coordinator of Shoal 0.6 calls a q8_0 cache and an F16 cache alike "cpu". */
class UnnamedCacheTest extends ScriptedNodes {
    private boolean hasMetUnnamedCache;

    @Override
    public boolean hasMetUnnamedCache() {
        return hasMetUnnamedCache;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anAnswerOfSuchACoordinatorStaysExactOnlyIfNoOlderNodeHasAnotherCache(boolean hasMet) {
        place(0);
        hasMetUnnamedCache = hasMet;
        resume(1, 3, 4, 2);
        backUntil("1 Finished");
        assertEquals(!hasMet, last(RequestEvent.Finished.class).provenance().exact());

        submit(2, 3, 2);
        backUntil("2 Finished");
        var own = last(RequestEvent.Finished.class).provenance();
        assertEquals(hasMet ? "cpu, f16 cache" : "cpu", own.order());
        assertTrue(own.isOfOneProcess());
    }
}
