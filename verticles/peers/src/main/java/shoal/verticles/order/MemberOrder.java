package shoal.verticles.order;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.vertx.core.Future;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.PeerConnection;

/**
 * What one member asks of another. The names of the records and their components are protocol: see {@link OrderCodec}.
 *
 * @param <R> the reply
 */
public sealed interface MemberOrder<R> {
    default Future<R> sendTo(PeerConnection peer, Duration timeout) {
        return Future.succeededFuture() // An order that is too long fails the future, and does not throw.
                .compose(_ -> peer.ask(StreamKind.MEMBERS, OrderCodec.frame(this), timeout))
                .map(answer -> OrderCodec.readReply(this, answer));
    }

    /** Tells an administrator that the sender goes. */
    record Leave() implements MemberOrder<Reply.Done> {}

    /** What a machine asks the owner when its hello is refused. Only a member gets an answer. */
    record Standing() implements MemberOrder<Reply.Done> {}

    /** Asks what keeps the receiver from its full speed. */
    record Warnings() implements MemberOrder<Reply.Warnings> {}

    /** Asks which Shoal the receiver runs. */
    record Program() implements MemberOrder<Reply.Program> {}

    /** @param path of one of that program's files */
    record ProgramPart(String path, long offset) implements MemberOrder<Reply.ProgramPart> {}

    /** @param types the tensor types for which the receiver is to measure its speed */
    record Capacity(List<String> types) implements MemberOrder<Reply.Capacity> {}

    /** Asks the receiver to confirm that it has deleted the caches that were cleared. */
    record SweepCaches() implements MemberOrder<Reply.Swept> {}

    /** An administrator asks for the receiver's open requests. */
    record Requests() implements MemberOrder<RequestList> {}

    /** An administrator ends those of them whose {@link RequestList.Row} has all the given values. */
    record CancelRequests(
            @Nullable String id,
            @Nullable String model,
            @Nullable String who) implements MemberOrder<Reply.Cancelled> {}

    /**
     * Has an administrator turn a person's link into a key for the device.
     *
     * @param people the sender's record of the people, in base64
     */
    record RedeemLink(String ticket, String device, String people) implements MemberOrder<Reply.Redeemed> {}

    /**
     * Tells where the sender serves the page, and is answered in kind.
     *
     * @param wish for a certificate, which the answer has {@code granted} as PEM
     */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    record Entrance(
            String address,
            int port,
            int number,
            int securePort,
            String named,
            @Nullable Signs signs,
            @Nullable String wish,
            @Nullable String granted)
            implements MemberOrder<Entrance> {}

    /** The authority that an administrator holds. @param made in seconds since 1970 */
    record Signs(int generation, long made, String fingerprint) {}
}
