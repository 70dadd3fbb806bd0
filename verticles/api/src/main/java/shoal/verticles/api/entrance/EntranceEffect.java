package shoal.verticles.api.entrance;

import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.bus.PageAccessMessage;
import shoal.verticles.identity.Authority;
import shoal.verticles.identity.KeyedChain;
import shoal.verticles.lan.NameResponder;

/** What an {@link EntrancePlanner} wants done. */
sealed interface EntranceEffect {
    /** Find the address in the local network. */
    record Locate(LanAddress before) implements EntranceEffect {}

    /** Serve at these places and no others, with the swarm's certificate if there is one. */
    record Listen(Set<Listeners.Place> places, @Nullable KeyedChain certificate) implements EntranceEffect {}

    /** Exchange cards with the machines that lack this one. */
    record Tell(long ticket, PageCard card) implements EntranceEffect {}

    record WithdrawCard() implements EntranceEffect {}

    /** Get a certificate from that administrator, if its authority is better than the one here. */
    record Fetch(long ticket, NodeId signer, Authority.Id offered) implements EntranceEffect {}

    /** Read and renew the certificates. @param generation of the authority to make if it is missing; 0 to make none */
    record Certify(int generation) implements EntranceEffect {}

    /** Answer mDNS for these names, or for none. */
    record AnswerFor(NameResponder.@Nullable Names names) implements EntranceEffect {}

    record Publish(SwarmOrigins origins) implements EntranceEffect {}

    record Settled(PageAccessMessage.Entrance entrance) implements EntranceEffect {}

    record Warn(String text) implements EntranceEffect {}
}
