package shoal.core.serving;

import java.util.List;
import java.util.Set;
import shoal.codec.base.Contact;
import shoal.codec.base.LayerRange;

/**
 * The nodes that have layers in memory and may prefill a prompt with them: stages, spares and reserves.
 *
 * @param positionBytes of KV cache, for one position in an average layer
 * @param snapshotBytes of the state that cannot be cut, in an average layer
 * @param bound the layers that use an earlier layer's cache, so that no section can begin with them
 */
public record LayerHolders(List<Holder> holders, double positionBytes, double snapshotBytes, Set<Integer> bound) {
    public static final LayerHolders NONE = new LayerHolders(List.of(), 0, 0, Set.of());

    /** @param answerSpeed in any unit that all holders share. It stands for the speed in prompts until that is measured */
    public record Holder(Contact node, LayerRange layers, double answerSpeed) {}
}
