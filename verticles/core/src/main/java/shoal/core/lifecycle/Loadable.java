package shoal.core.lifecycle;

/**
 * A model that the swarm has.
 *
 * @param file the name by which coordinators know it
 * @param edition changes when that name comes to mean other weights or defaults
 * @param weights the same for all names of the same weights and adapters, which have one coordinator at a time
 * @param bytes 0 if unknown
 * @param kept whether it is loaded unasked, and has no keep-alive unless a request names one
 * @param pinned whether it must stay, because a coordinator from a profile, which cannot ask for it to be loaded, may use it
 */
public record Loadable(
        String file, String name, String edition, String weights, long bytes, boolean kept, boolean pinned) {
    /** A model whose files are not listed yet has its file's name for its weights. */
    boolean isHashed() {
        return !weights.equals(file);
    }
}
