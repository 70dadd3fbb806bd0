package shoal.engine.generate;

import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;

/** Supplies the state of a prompt's beginning from elsewhere, so that a {@link LocalGenerator} need not compute it. */
@FunctionalInterface
public interface PromptSource {
    /**
     * @param held how many first tokens the generator has computed already
     * @param goesOn false when the generation is no longer wanted
     * @return a sequence of the generator's one stage with more first tokens than that, but not the last one; the generator owns it
     */
    @Nullable SequenceMemory beginning(int[] prompt, int held, BooleanSupplier goesOn);
}
