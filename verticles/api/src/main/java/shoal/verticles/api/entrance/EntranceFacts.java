package shoal.verticles.api.entrance;

import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.KeyedChain;
import shoal.verticles.identity.SwarmNames;

/**
 * What {@link EntrancePlanner} is told of its surroundings.
 *
 * @param people null while the swarm has none, and for a role
 * @param named the certificate of {@code api.certFile}
 * @param namedTrouble what is wrong with that file
 */
record EntranceFacts(
        @Nullable WithPeople people,
        @Nullable KeyedChain named,
        @Nullable String namedTrouble) {
    /**
     * @param number this machine's place among those that may see text, from 1; 0 if it is none of them
     * @param signer the administrator with the greatest authority, as far as one answers
     */
    record WithPeople(
            SwarmNames names,
            int number,
            Map<NodeId, PageCard> cards,
            Map.@Nullable Entry<NodeId, Authority.Id> signer) {
        boolean maySeeText() {
            return number > 0;
        }
    }
}
