package shoal.verticles.store;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Hash256;

/** Knows what a store cannot: whether a file is the last copy of a model. The store asks it before it deletes a file by itself. */
public interface EvictionGuard {
    /** For a store that is only a cache, as a role's is. */
    EvictionGuard NONE = new EvictionGuard() {
        @Override
        public boolean watches(Hash256 piecesRoot) {
            return false;
        }

        @Override
        public Map<Hash256, String> clear(List<Hash256> piecesRoots, Deletion deletion) throws IOException {
            deletion.run();
            return Map.of();
        }
    };

    interface Deletion {
        void run() throws IOException;
    }

    /** Whether {@link #clear} might refuse the file. It answers at once, since the store is locked. */
    boolean watches(Hash256 piecesRoot);

    /**
     * Runs the deletion if all these files may go. It may wait for other machines, so the store is not locked.
     *
     * @return for each file that must stay a sentence with the cause and the remedy
     */
    Map<Hash256, String> clear(List<Hash256> piecesRoots, Deletion deletion) throws IOException;
}
