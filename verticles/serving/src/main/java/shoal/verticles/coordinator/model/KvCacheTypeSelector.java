package shoal.verticles.coordinator.model;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.core.placement.CutCosts;
import shoal.engine.generate.ContextMemory;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelLayout;

/**
 * Chooses one model's KV cache for all nodes whose {@code compute.cache} is auto (docs/adr/0075). Any machine may take an answer over, so
 * it is int8 only if all can keep that. Machines that have gone still count, since each change costs the cached conversations.
 *
 * <p>One event loop changes it, and any thread may ask what is chosen.
 */
public final class KvCacheTypeSelector {
    private final CacheSetting setting;
    private final Map<NodeId, Result.KvCacheOffer> offers = new HashMap<>();
    private volatile boolean isInt8;

    public KvCacheTypeSelector(String setting) {
        this.setting = CacheSetting.of(setting);
    }

    /** Returns whether that is news. */
    public boolean heard(Result.Capabilities node) {
        return !node.cache().equals(offers.put(node.node(), node.cache()));
    }

    /** Why the machines keep this model from int8; empty if they do not. */
    public String obstacle(Hash256 model) {
        for (var node : offers.entrySet()) {
            if (!node.getValue().keepsInt8()) {
                return "node " + node.getKey().toShortHex() + " has a GPU or another compute.cache";
            }
            if (node.getValue().f16Prefixes().contains(model)) {
                return "node " + node.getKey().toShortHex()
                        + " has prefixes that were saved with f16. shoal prefix clear and shoal prefix rm delete them";
            }
        }
        return "";
    }

    /** Whether the model would get int8 here, if no machine spoke against it. */
    public boolean prefersInt8(ServedModel model) {
        return setting.format(
                        model.layout(),
                        model.embedder() == null && CacheSetting.prefersInt8(model.kind(), model.layout()))
                == CacheType.INT8;
    }

    /** Chooses anew by what was heard, and returns whether that is a change. */
    public boolean review(ServedModel model) {
        boolean changes = isOutdated(model);
        isInt8 = isInt8 != changes;
        return changes;
    }

    /** Whether a {@link #review} would change the choice. */
    public boolean isOutdated(ServedModel model) {
        boolean isFree = setting.named() != null
                || obstacle(model.manifest().modelRoot()).isEmpty();
        return isInt8 != (isFree && prefersInt8(model));
    }

    /** Whether layers must not move to this node before the next {@link #review}, since running answers would change their bits. */
    public boolean mustWait(Result.Capabilities node) {
        return isInt8 && setting.named() == null && !node.cache().keepsInt8();
    }

    public boolean isInt8() {
        return isInt8;
    }

    public CacheType format(ServedModel model) {
        return setting.format(model.layout(), isInt8);
    }

    public ContextMemory memory(ServedModel model) {
        return ContextMemory.of(model.layout(), format(model));
    }

    /** Costs that follow each later change of the choice. A coordinator keeps them, and sizes its spares by them. */
    public CutCosts costs(ServedModel model, Function<ContextMemory, CutCosts> of) {
        ModelLayout layout = model.layout();
        return new ChosenCosts(
                this,
                of.apply(ContextMemory.of(layout, setting.format(layout, true))),
                of.apply(ContextMemory.of(layout, setting.format(layout, false))));
    }

    private record ChosenCosts(KvCacheTypeSelector choice, CutCosts withInt8, CutCosts without) implements CutCosts {
        @Override
        public long contextBytes(int first, int last) {
            return (choice.isInt8 ? withInt8 : without).contextBytes(first, last);
        }

        @Override
        public long wayNanos(int part) {
            return without.wayNanos(part);
        }

        @Override
        public int positions() {
            return without.positions();
        }

        @Override
        public CutCosts withPositions(int positions) {
            return new ChosenCosts(choice, withInt8.withPositions(positions), without.withPositions(positions));
        }
    }
}
