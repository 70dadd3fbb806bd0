package shoal.codec.wire;

import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** What a hello or welcome of {@link Protocol#V2} can announce. A reader ignores names that it does not know. */
public enum Feature {
    /** The sender wants a connection on the side, and accepts that it may have no rights on it. */
    GUEST(null),
    /** The sender takes envelopes on {@link StreamKind#COMMAND}. */
    COMMANDS(StreamKind.COMMAND),
    /** The sender belongs to a swarm with invitations, and takes {@link StreamKind#MEMBERS}. */
    MEMBERS(StreamKind.MEMBERS),
    /** The sender knows {@link StreamKind#EXPERTS}; it may still refuse such streams. */
    EXPERTS(null),
    /** The sender takes {@link Frame.ExpertReport} and {@link ErrorCode#WAITING} from stages. */
    PAGING(null),
    /** The sender takes {@link StreamKind#RELAY}. */
    RELAY(StreamKind.RELAY),
    /** The sender knows {@link StreamKind#PREFIX} and {@link StreamKind#PREFILL}; it may still refuse them. */
    PREFIXES(null),
    /** The sender takes {@link StreamKind#AUDIT}; a coordinator also gives receipts. */
    AUDIT(null),
    /** The sender accepts {@link Frame.ExportSpans} and {@link Frame.DoorTrace}, whether or not it exports traces. */
    TRACES(null),
    /** The sender knows {@link StreamKind#GROUP}; it may still refuse such streams. */
    GROUPS(null),
    /** The sender measures a link's rate for a group, and leads a group for answers or prompts alone. */
    GROUP_RATES(null),
    /** The sender applies the {@link ModelPreset}s of its roster when it coordinates. */
    PRESETS(null),
    /** The sender is a machine that takes {@link StreamKind#MODELS} once it has started. */
    MODELS(null),
    /** The sender knows leases, goes on with answers that their clients' machines own, and can coordinate without a whole model. */
    TAKEOVER(null),
    /**
     * The sender is a whole machine: whatever role it names, it is a node, and it coordinates all of its swarm's models if its right
     * allows. A job or an {@link Frame.AskDuty} for it names the model.
     */
    MACHINE(null),
    /** The sender loads models on demand, and takes {@link Frame.Residency}. */
    RESIDENCY(null),
    /** The sender is its swarm's rendezvous, whatever role it names. */
    RENDEZVOUS(null),
    /** The sender has no use for the clustered event bus, so no machine starts one for it. */
    NO_BUS(null),
    /** The sender takes {@link Frame.Computing} from stages. */
    PROGRESS(null),
    /** The sender knows {@link StreamKind#WORK}, {@link Frame.Delivery} and {@link Frame.CopySlice}; it may still refuse them. */
    URGENCY(null),
    /** The sender's {@link Frame.Residency} has its coordinators' cards, so nobody needs to poll it for its models. */
    CARDS(null),
    /** The sender follows the acts of a swarm's administrators. */
    ADMINISTRATORS(null),
    /** The sender serves the swarm's people, and exchanges their lists on {@link StreamKind#MEMBERS}. */
    PEOPLE(null),
    /** The sender takes the order {@code entrance}: where members serve the page, and their certificates. */
    ENTRANCE(null),
    /** The sender takes {@link Frame.Records}, in the place of a message for each kind of record. */
    RECORDS(null),
    /** The sender takes word of how far its jobs' prompts are prefilled. */
    READING(null),
    /** The sender keeps answers for clients who are away, and takes copies of other machines'. */
    KEPT_ANSWERS(null);

    private final @Nullable StreamKind stream;

    Feature(@Nullable StreamKind stream) {
        this.stream = stream;
    }

    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** The features of a process that takes these kinds of streams. */
    public static List<String> of(Set<StreamKind> taken) {
        return Stream.of(values())
                .filter(each -> each.stream != null && taken.contains(each.stream))
                .map(Feature::text)
                .toList();
    }
}
