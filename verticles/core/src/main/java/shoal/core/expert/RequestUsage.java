package shoal.core.expert;

import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertUse;

/** What one request leaves for the gatekeeper: the hashes of its prompt's words, and which experts its tokens passed. */
public final class RequestUsage {
    private final Set<Integer> words;

    /** Each holds an expert's layer in its upper half. Arrays keep a thousand requests of a large model in some megabytes. */
    private final int[] experts;

    private final float[] shares;

    public RequestUsage(Set<Integer> words, List<ExpertUse> uses) {
        this.words = Set.copyOf(words);
        double total = uses.stream().mapToLong(ExpertUse::tokens).sum();
        experts = new int[uses.size()];
        shares = new float[experts.length];
        for (int i = 0; i < experts.length; i++) {
            ExpertUse use = uses.get(i);
            experts[i] =
                    use.id().layer() * ExpertRegistry.MAX_EXPERTS | use.id().expert();
            shares[i] = (float) (use.tokens() / total);
        }
    }

    Set<Integer> words() {
        return words;
    }

    void forEachShare(BiConsumer<ExpertId, Float> action) {
        for (int i = 0; i < experts.length; i++) {
            action.accept(new ExpertId(experts[i] >>> Short.SIZE, experts[i] & 0xffff), shares[i]);
        }
    }
}
