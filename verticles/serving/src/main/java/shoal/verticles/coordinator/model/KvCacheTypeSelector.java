package shoal.verticles.coordinator.model;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import shoal.bridge.generate.ContextMemory;
import shoal.bridge.kernel.CacheFormat;
import shoal.bridge.model.CacheSetting;
import shoal.bridge.model.ModelLayout;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Abilities;
import shoal.codec.command.Result;
import shoal.codec.pipeline.CutCosts;

/**
 * Chooses one model's KV cache for all nodes whose {@code compute.cache} is auto (docs/adr/0075). Any machine may take an answer over, so
 * it is int8 only if all can keep that. Machines that have gone still count, since each change costs the cached conversations.
 *
 * <p>One event loop changes it, and any thread may ask what is chosen.
 */
public final class KvCacheTypeSelector {
    private final CacheSetting setting;
    private final BooleanSupplier hasOlderMembers;
    private final Map<NodeId, List<String>> abilities = new HashMap<>();
    private final Set<NodeId> olderCoordinators = new HashSet<>();
    private volatile boolean isInt8;

    /** @param hasOlderMembers whether a member that computes ran 0.5 or earlier when it was last met */
    public KvCacheTypeSelector(String setting, BooleanSupplier hasOlderMembers) {
        this.setting = CacheSetting.of(setting);
        this.hasOlderMembers = hasOlderMembers;
    }

    /** Returns whether that is news. */
    public boolean heard(Result.Capabilities node) {
        return !node.architectures().equals(abilities.put(node.node(), node.architectures()));
    }

    /** An older coordinator asks for no int8, so an answer that it took over would change its bits. */
    public void metCoordinator(NodeId id, boolean isOlder) {
        if (isOlder) {
            olderCoordinators.add(id);
        } else {
            olderCoordinators.remove(id);
        }
    }

    /** Why the machines keep this model from int8; empty if they do not. */
    public String obstacle(Hash256 model) {
        if (hasOlderMembers.getAsBoolean() || !olderCoordinators.isEmpty()) {
            return "a machine runs Shoal 0.5 or earlier";
        }
        String prefixes = Abilities.f16Prefixes(model);
        for (var node : abilities.entrySet()) {
            if (!node.getValue().contains(Abilities.INT8_CACHE)) {
                return "node " + node.getKey().toShortHex() + " has a GPU, another compute.cache or an earlier Shoal";
            }
            if (node.getValue().contains(prefixes)) {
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
                == CacheFormat.INT8;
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
        return isInt8 && setting.named() == null && !node.architectures().contains(Abilities.INT8_CACHE);
    }

    public boolean isInt8() {
        return isInt8;
    }

    public CacheFormat format(ServedModel model) {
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
