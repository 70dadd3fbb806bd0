package shoal.core.lifecycle;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * The steward's decision that a model is in memory.
 *
 * @param number tells it from earlier loads of that model
 * @param starter the coordinator that leads without an election; null if another may lead already
 * @param leaving whether it takes no new requests. That is never taken back
 * @param lean whether its spares have made room for another model
 */
public record Load(
        String file, String edition, long number, @Nullable NodeId starter, boolean leaving, boolean lean) {

    Load leave() {
        return new Load(file, edition, number, starter, true, lean);
    }

    Load withLean(boolean is) {
        return new Load(file, edition, number, starter, leaving, is);
    }

    Load started() {
        return new Load(file, edition, number, null, leaving, lean);
    }
}
