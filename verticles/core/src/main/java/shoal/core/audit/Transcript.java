package shoal.core.audit;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;

/**
 * What one stage took and gave for one sequence, position by position, as hash chains. Rows that replace earlier ones, as after a wrong
 * guess, cut off all that depended on those. Rows that are computed once more with the same bits cut off nothing.
 */
public final class Transcript {
    private final List<Hash256> inputs = new ArrayList<>();
    private final List<Hash256> outputs = new ArrayList<>();
    private final List<Chosen> chosen = new ArrayList<>();
    private Claim.@Nullable Choice choice;

    private record Chosen(int token, Hash256 logits, SamplingState state) {}

    /** Positions whose input is known. */
    public int length() {
        return inputs.size();
    }

    /** The transcript of a sequence that begins with this one's first positions. */
    public Transcript fork(int positions) {
        var child = new Transcript();
        child.inputs.addAll(inputs.subList(0, positions));
        child.outputs.addAll(outputs.subList(0, Math.min(positions, outputs.size())));
        return child;
    }

    /** @return whether the row is new, or differs from the one that stood there */
    public boolean took(int position, ByteBuffer row) {
        boolean changed = put(inputs, position, row);
        if (changed) {
            cut(outputs, position);
            cut(chosen, choice == null ? 0 : position + 1 - choice.first());
        }
        return changed;
    }

    /** A row after a gap is ignored: no claim can cover it. */
    public void gave(int position, ByteBuffer row) {
        if (position <= outputs.size()) {
            put(outputs, position, row);
        }
    }

    /** The sampler was set up anew, so earlier choices say nothing about later ones. */
    public void forgetChoices() {
        choice = null;
        chosen.clear();
    }

    /**
     * @param logits the hash of those that it was chosen by
     * @param before the state with which it was chosen
     * @param choosing how tokens are chosen from this one on; asked only if it does not continue the earlier ones
     */
    public void chose(SessionToken token, Hash256 logits, SamplingState before, Supplier<Choosing> choosing) {
        int index = choice == null ? -1 : token.position() - choice.first();
        if (index <= 0
                || index > chosen.size()
                || !chosen.get(index - 1).state().equals(before)) {
            Claim.Choice begun = choosing.get().summary();
            if (!begun.equals(choice)) {
                chosen.clear();
            }
            choice = begun;
            index = 0;
        }
        var now = new Chosen(token.token(), logits, token.state());
        if (index == chosen.size() || !chosen.get(index).equals(now)) {
            cut(chosen, index);
            chosen.add(now);
        }
    }

    /** Null unless input and output are known for so many first positions. */
    public @Nullable Claim claim(StageSetup setup, int length) {
        if (length > inputs.size()) {
            return null;
        }
        Hash256 input = inputs.get(length - 1);
        if (choice == null) {
            return length > outputs.size() ? null : new Claim(setup, length, input, outputs.get(length - 1));
        }
        int count = length + 1 - choice.first();
        if (count < 1 || count > chosen.size()) {
            return null;
        }
        Hash256 logits = HashChain.EMPTY;
        var tokens = new ArrayList<Integer>();
        for (Chosen each : chosen.subList(0, count)) {
            tokens.add(each.token());
            logits = HashChain.next(logits, ByteBuffer.wrap(each.logits().toBytes()));
        }
        return new Claim(setup, length, input, choice, HashChain.ofTokens(tokens), logits);
    }

    private static boolean put(List<Hash256> chain, int position, ByteBuffer row) {
        Hash256 link = HashChain.next(position == 0 ? HashChain.EMPTY : chain.get(position - 1), row);
        if (position < chain.size() && chain.get(position).equals(link)) {
            return false;
        }
        cut(chain, position);
        chain.add(link);
        return true;
    }

    private static void cut(List<?> list, int size) {
        list.subList(Math.clamp(size, 0, list.size()), list.size()).clear();
    }
}
