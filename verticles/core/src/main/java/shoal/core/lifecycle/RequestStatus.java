package shoal.core.lifecycle;

import java.util.List;
import java.util.Locale;
import java.util.function.UnaryOperator;

/**
 * What a request does, or why it waits. {@code shoal ps}, the terminal, the page and the APIs' errors all show this value.
 *
 * @param model the name of the model that is waited for; empty where the state is the request's own
 * @param names the machines or the models that the {@link Kind} speaks of
 * @param count the percent that is done, or -1; for {@link Kind#WRITING} and {@link Kind#EMBEDDING} the tokens or texts
 * @param detail what a coordinator adds, as a sentence without a full stop; may be empty
 * @param alternative a model that would answer now; may be empty
 */
public record RequestStatus(Kind kind, String model, List<String> names, int count, String detail, String alternative) {
    public static final RequestStatus QUEUED = of(Kind.QUEUED, "", List.of(), "");

    public enum Kind {
        LOADING,
        /** It is being unloaded, and takes no new requests. */
        LEAVING,
        /** Other models hold the memory. It names those whose answers must end first. */
        MEMORY,
        /** It would fit, but the named model has waited longer. */
        TURN,
        /** The named model has its weights, and cannot answer for it: it was removed, or a coordinator from a profile needs it. */
        SAME_WEIGHTS,
        FILES,
        /** The machines that work cannot hold it, and the named ones are off. */
        MACHINE_OFF,
        /** The same, where the named ones have held it and are not known to be off. */
        MACHINE_SILENT,
        NO_COORDINATOR,
        CANNOT_LOAD,
        /** Other machines take over. */
        RECOVERING,
        QUEUED,
        LOOKING_AT_PICTURE,
        READING_PROMPT,
        WRITING,
        EMBEDDING,
        /** The named machine has got the whole request. */
        SENT_ON
    }

    public RequestStatus {
        names = List.copyOf(names);
    }

    public static RequestStatus of(Kind kind, String model, List<String> names, String detail) {
        return new RequestStatus(kind, model, names, -1, detail, "");
    }

    public static RequestStatus counting(Kind kind, int count, String detail) {
        return new RequestStatus(kind, "", List.of(), count, detail, "");
    }

    public RequestStatus offering(String other) {
        return new RequestStatus(kind, model, names, count, detail, other);
    }

    /** The same wait, as the client of another name of the weights is told it. */
    public RequestStatus about(String name, UnaryOperator<String> spell) {
        return new RequestStatus(kind, model.isEmpty() ? "" : name, names, count, spell.apply(detail), alternative);
    }

    /** Whether something is being computed for the request. */
    public boolean isRunning() {
        return kind.compareTo(Kind.QUEUED) > 0;
    }

    /** Whether the wait lasts until somebody sees to a machine. A request that fails meanwhile has failed for that. */
    public boolean needsMachine() {
        return kind == Kind.MACHINE_OFF || kind == Kind.MACHINE_SILENT;
    }

    /** A few words, for a table. */
    public String label() {
        String percent = count < 0 ? "" : ", " + count + " %";
        return switch (kind) {
            case LOADING, LEAVING, FILES, NO_COORDINATOR, CANNOT_LOAD -> "waiting for the model";
            case MEMORY -> "waiting for memory";
            case TURN, SAME_WEIGHTS -> "waiting for its turn";
            case MACHINE_OFF, MACHINE_SILENT -> "needs " + listed(" or ");
            case RECOVERING -> "waiting for a machine";
            case QUEUED -> "queued";
            case LOOKING_AT_PICTURE -> "looking at a picture" + percent;
            case READING_PROMPT -> "reading a prompt" + percent;
            case WRITING -> "writing, " + counted("token");
            case EMBEDDING -> "embedding " + counted("text");
            case SENT_ON -> "sent to " + listed("");
        };
    }

    /** Without a full stop at its end. */
    public String sentence() {
        String cause = switch (kind) {
            case LOADING -> model + " is loading" + (detail.isEmpty() ? "" : ": " + detail);
            case LEAVING -> model + " is leaving the memory, and is loaded again in its turn";
            case MEMORY ->
                model + " waits for memory"
                        + (names.isEmpty() ? "" : ", until the running answers of " + listed(" and ") + " have ended");
            case TURN ->
                model + " waits for its turn"
                        + (names.isEmpty() ? "" : ", which comes after that of " + listed(" and "));
            case SAME_WEIGHTS ->
                model + " is loaded once " + listed(" and ") + ", which has the same weights, has left the memory";
            case FILES -> model + " waits for its files: " + detail;
            case MACHINE_OFF ->
                model + " needs " + listed(" or ") + (names.size() == 1 ? ", which is off" : ", which are off");
            case MACHINE_SILENT ->
                model + " needs " + listed(" or ")
                        + (names.size() == 1
                                ? ", which is paused or does not answer"
                                : ", which are paused or do not answer");
            case NO_COORDINATOR -> "no machine that could load " + model + " answers";
            case CANNOT_LOAD ->
                model + " cannot be loaded at present" + (detail.isEmpty() ? "; shoal status says why" : ": " + detail);
            case QUEUED -> "earlier requests are being answered";
            case RECOVERING, LOOKING_AT_PICTURE, READING_PROMPT, WRITING, EMBEDDING, SENT_ON ->
                detail.isEmpty() ? label() : detail;
        };
        return alternative.isEmpty() ? cause : cause + ". " + alternative + " can answer now";
    }

    private String listed(String between) {
        return String.join(between, names);
    }

    private String counted(String noun) {
        return String.format(Locale.ROOT, "%,d %s%s", count, noun, count == 1 ? "" : "s");
    }
}
