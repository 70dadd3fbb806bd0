package shoal.verticles.parts;

import java.io.IOException;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.core.swarm.Bitfield;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.PieceVerifier;
import shoal.verticles.store.StoredFile;

/**
 * Verifies a part of a stored file before anything computes with it. The store's own files came from other machines, and are checked at
 * once. Of a user's file, which is used where it lies, only the header is: its weights are checked beside the first answers.
 */
public final class PartialFileVerifier {
    private PartialFileVerifier() {}

    /**
     * Checks the pieces of a part that are here, and has them checked again now and then. It blocks.
     *
     * @return the file without the pieces that were found damaged
     */
    public static StoredFile beforeUse(ModelFileStore store, Hash256 root, TransferMessage.Part part)
            throws IOException {
        PieceVerifier integrity = store.integrity();
        TransferMessage.Part checked = withAllThatIsRead(part);
        while (!(part instanceof TransferMessage.Part.Metadata)) {
            StoredFile trusted = integrity.checked(root);
            RequiredPieces.Need need;
            try {
                need = RequiredPieces.of(
                        trusted, trusted.metainfo().isProvisional() ? new TransferMessage.Part.Whole() : checked);
            } catch (MalformedException asItsHashesSay) {
                break; // The part's reader tells what is wrong with the file.
            }
            boolean isForeign = integrity.isForeign(root);
            if (!need.isLast() || !isForeign || !isWeights(checked)) {
                integrity.check(root, need.pieces());
            }
            if (need.isLast()) {
                if (isWeights(checked)) {
                    integrity.use(root, need.pieces());
                }
                break;
            }
            if (integrity.checked(root).verified().nextClear(0)
                    == trusted.verified().nextClear(0)) {
                // A piece of the header is missing. Layers are opened the moment that it comes, so all must be sound by
                // then.
                if (!isForeign) {
                    integrity.check(root, Bitfield.all(need.pieces().size()));
                }
                break;
            }
        }
        return store.find(root).orElseThrow(() -> new IOException("the file was removed while it was checked"));
    }

    /** A stage that asks only for its trunk also reads the experts that are here. */
    private static TransferMessage.Part withAllThatIsRead(TransferMessage.Part part) {
        return part instanceof TransferMessage.Part.Trunk(var layers) ? new TransferMessage.Part.Layers(layers) : part;
    }

    private static boolean isWeights(TransferMessage.Part part) {
        return switch (part) {
            case TransferMessage.Part.Layers _,
                    TransferMessage.Part.Trunk _,
                    TransferMessage.Part.Experts _,
                    TransferMessage.Part.Ranges _ -> true;
            case TransferMessage.Part.Whole _,
                    TransferMessage.Part.Rest _,
                    TransferMessage.Part.Header _,
                    TransferMessage.Part.Metadata _ -> false;
        };
    }
}
