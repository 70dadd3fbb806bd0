package shoal.verticles.order;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Right;
import tools.jackson.databind.JsonNode;

/**
 * What a machine's own user asks of it, by a command or through the page. The names of the records and their components are protocol: see
 * {@link OrderCodec}.
 *
 * @param <R> the reply
 */
public sealed interface Order<R extends Reply> {
    record Status() implements Order<Reply.Status> {}

    record Members() implements Order<Reply.Members> {}

    record Page() implements Order<Reply.Page> {}

    /** Is answered once the machine has printed how its start went. */
    record Started() implements Order<Reply.Done> {}

    /** @param types the tensor types for which each member is to measure its speed */
    record Capacities(List<String> types) implements Order<Reply.Capacities> {}

    /** Fetches the header of a listed model from the other machines. */
    record Header(String model) implements Order<Reply.Header> {}

    /** Asks whether the swarm's machines allow the model with this pieces root an int8 KV cache. */
    record KvCache(String model) implements Order<Reply.KvCache> {}

    /** @param mayCoordinate counts as true if it is missing @param otherHome as false */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    record Invite(
            Right right,
            long seconds,
            int uses,
            @Nullable Boolean mayCoordinate,
            @Nullable Boolean otherHome) implements Order<Reply.Invitation> {}

    /** Serves this machine's Shoal in the local network, for as long as that invitation is open. */
    record OfferProgram(String invitation) implements Order<Reply.ProgramOffer> {}

    /** Asks the administrators which Shoal they run. */
    record Programs() implements Order<Reply.Programs> {}

    /** Asks the administrator of that id for a part of its Shoal. */
    record ProgramPart(String machine, String path, long offset) implements Order<Reply.ProgramPart> {}

    /** @param tickets the hashes of the invitations' tickets, in hexadecimal */
    record Withdraw(List<String> tickets) implements Order<Reply.Done> {}

    /** @param member a machine's name or id, as typed */
    record Remove(String member) implements Order<Reply.Named> {}

    /** Makes a member an administrator. */
    record Appoint(String member) implements Order<Reply.Named> {}

    record Dismiss(String member) implements Order<Reply.Named> {}

    record Leave() implements Order<Reply.Left> {}

    /**
     * Makes the machine refuse new requests for a few seconds, so that it can be ended.
     *
     * @param last whether the open requests end now
     */
    record Drain(boolean last) implements Order<Reply.Unfinished> {}

    record People() implements Order<Reply.People> {}

    /** @param key whether to make a key at once, and no link */
    record AddPerson(
            String name,
            boolean key,
            @Nullable String device,
            @Nullable Boolean mayManage,
            @Nullable Long dailyTokens) implements Order<Reply.AddedPerson> {}

    /** A right that is null stays as it is. */
    record SetPerson(
            String name,
            @Nullable Boolean mayManage,
            @Nullable Long dailyTokens) implements Order<Reply.Person> {}

    /** @param device the only one to remove; null for the whole person */
    record RemovePerson(String name, @Nullable String device) implements Order<Reply.Named> {}

    /** Deletes conversations' KV caches on all machines. @param scope whose; null for everybody's */
    record ClearCaches(@Nullable String scope) implements Order<Reply.Cleared> {}

    /** Signs a profile key's value for the whole swarm. */
    record Configure(String key, JsonNode value) implements Order<Reply.Done> {}

    /** Applies a profile key's saved value to the running machine. */
    record Setting(String key, JsonNode value) implements Order<Reply.Setting> {}

    /** Asks what the machine does with its GPU. */
    record Gpu() implements Order<Reply.Gpu> {}

    /** Opens the kernels anew, so that a GPU whose ggml has just been installed is tried. It is answered after the trial. */
    record TryGpu() implements Order<Reply.Gpu> {}

    /** Answers the offer to install ggml. The installation goes on after the reply, and asks for no password. */
    record InstallGgml(boolean agreed) implements Order<Reply.Gpu> {}

    /** Asks for the environment variables that the machine downloads with. */
    record Variables() implements Order<Reply.Variables> {}
}
