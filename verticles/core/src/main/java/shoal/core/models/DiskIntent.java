package shoal.core.models;

import java.util.Set;
import shoal.codec.base.Hash256;

/**
 * What a machine means to do with its files.
 *
 * @param mirrored the weights of the models that it copies, or has copied, as a mirror
 * @param deleting the files that it is about to delete, which no other machine may count on. A machine says so before it asks who else has
 *     them, so of two machines that ask each other at least one keeps its copy
 */
public record DiskIntent(Set<Hash256> mirrored, Set<Hash256> deleting) {
    public static final DiskIntent NONE = new DiskIntent(Set.of(), Set.of());

    public DiskIntent {
        mirrored = Set.copyOf(mirrored);
        deleting = Set.copyOf(deleting);
    }
}
