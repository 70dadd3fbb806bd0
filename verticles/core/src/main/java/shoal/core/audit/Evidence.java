package shoal.core.audit;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Frame;

/**
 * A signed claim with the input that it covers. It can be recomputed with the model alone, without trusting any node.
 *
 * @param model its name, for the reader
 * @param choosing null unless the layers are the last ones
 * @param rows the input, in parts of whole rows
 */
public record Evidence(
        String model, SignedClaim claim, @Nullable Choosing choosing, List<ByteBuffer> rows) {
    public Evidence {
        Bounds.requireText("model name", model, Frame.MAX_TEXT_BYTES);
        rows = List.copyOf(rows);
    }

    /**
     * Checks all that needs no model.
     *
     * @throws MalformedException unless the node signed the claim, and for exactly this input
     */
    public void check() {
        String node = "node " + claim.node().toShortHex();
        Claim said = claim.claim();
        if (!claim.isAuthentic()) {
            throw new MalformedException("the claim is not signed by " + node + "; it or its signature was changed");
        }
        if (!said.helpers().isEmpty()) {
            throw new MalformedException(
                    node
                            + " signed that helpers computed with it, so a false result would not show which of them is at fault");
        }
        long bytes = rows.stream().mapToLong(ByteBuffer::remaining).sum();
        long rowBytes = bytes / said.length();
        Hash256 chain = HashChain.EMPTY;
        for (ByteBuffer part : rows) {
            if (rowBytes == 0 || part.remaining() % rowBytes != 0 || part.remaining() < rowBytes) {
                throw new MalformedException("the input is not " + said.length() + " whole rows; it was changed");
            }
            chain = HashChain.extend(chain, part, (int) rowBytes);
        }
        if (!chain.equals(said.input())
                || !Objects.equals(choosing == null ? null : choosing.summary(), said.choice())) {
            throw new MalformedException("the input is not the one that " + node + " signed for; it was changed");
        }
    }
}
