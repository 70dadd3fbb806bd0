package shoal.verticles.api.http;

import org.jspecify.annotations.Nullable;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.bus.JobMessage;

/** An error with which a request is answered. Types and codes are OpenAI's; an {@link ErrorFormat} writes them for a client. */
public final class ApiException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** Follows a refusal for length. It has no number, since agents read those. */
    public static final String LONGER_CONTEXT =
            " Up to the model's own limit, the context grows with another machine or with more memory (shoal config set memory), unless the setting context bounds it.";

    /** The code of {@link #cancelled}. */
    public static final String CANCELLED = "request_cancelled";

    public static final String BUSY = "rate_limit_exceeded";

    static final String OVER_QUOTA = "insufficient_quota";

    private final int status;
    private final String code;
    private final @Nullable String parameter;
    private final transient JobMessage.@Nullable PromptTooLong overflow;

    private transient @Nullable RequestStatus wait;

    private ApiException(
            int status,
            String code,
            @Nullable String parameter,
            String message,
            JobMessage.@Nullable PromptTooLong overflow) {
        super(message);
        this.status = status;
        this.code = code;
        this.parameter = parameter;
        this.overflow = overflow;
    }

    public static ApiException of(int status, String code, String message) {
        return new ApiException(status, code, null, message, null);
    }

    /** 400: a field is wrong. The message says what it is and what is allowed. */
    public static ApiException wrong(String parameter, String message) {
        return new ApiException(400, "invalid_value", parameter, message, null);
    }

    /** 400: the request as a whole cannot be carried out. */
    public static ApiException refused(String message) {
        return of(400, "invalid_request", message);
    }

    /** The owner has ended the request. The status is 400, since clients repeat a request after 408, 409, 429 and 5xx. */
    public static ApiException cancelled(String message) {
        return of(400, CANCELLED, message);
    }

    public static ApiException notFound(String message) {
        return of(404, "not_found", message);
    }

    /** 413: there will never be room for it. */
    public static ApiException tooLarge(String message) {
        return of(413, "request_too_large", message);
    }

    /** 429: a person's tokens for today are used up. */
    public static ApiException overQuota(String message) {
        return of(429, OVER_QUOTA, message);
    }

    /** 429: there is no room for it now. */
    public static ApiException busy(String message) {
        return of(429, BUSY, message);
    }

    /** 503: later it may work. */
    public static ApiException notReady(String message) {
        return of(503, "service_unavailable", message);
    }

    /**
     * Agents match this wording to decide that they must compact their conversation.
     *
     * @param truncated whether all that may be left out has been
     */
    public static ApiException tooLong(String parameter, JobMessage.PromptTooLong overflow, boolean truncated) {
        return tooLong(
                parameter,
                overflow,
                (truncated ? " The system prompt and the newest turn are never truncated." : "") + LONGER_CONTEXT);
    }

    /** No further machine helps here, since the limit is usually the model's own. */
    public static ApiException tooLongToEmbed(String parameter, JobMessage.PromptTooLong overflow) {
        return tooLong(parameter, overflow, " Split it, or send truncate: true to have its end left out.");
    }

    private static ApiException tooLong(String parameter, JobMessage.PromptTooLong overflow, String remedy) {
        return new ApiException(
                400,
                "context_length_exceeded",
                parameter,
                "This model's maximum context length is " + overflow.contextLength() + " tokens. However, your "
                        + parameter + " resulted in " + overflow.promptTokens()
                        + " tokens. Please reduce the length of the " + parameter + "." + remedy,
                overflow);
    }

    /** The same status and code, for a request that has failed since it waited for this. */
    public ApiException causedBy(RequestStatus cause) {
        var explained = new ApiException(status, code, parameter, cause.sentence() + ".", overflow);
        explained.wait = cause;
        return explained;
    }

    /** What the request has waited for in vain, or null. */
    public @Nullable RequestStatus waitedFor() {
        return wait;
    }

    public int status() {
        return status;
    }

    public String code() {
        return code;
    }

    public String type() {
        return switch (status) {
            case 401 -> "authentication_error";
            case 403 -> "permission_error";
            case 404 -> "not_found_error";
            case 429 -> "rate_limit_error";
            case 503 -> "service_unavailable_error";
            default -> status >= 500 ? "server_error" : "invalid_request_error";
        };
    }

    /** The field that is wrong, or null. */
    public @Nullable String parameter() {
        return parameter;
    }

    /** The counts of a prompt that is too long; null for any other error. */
    public JobMessage.@Nullable PromptTooLong overflow() {
        return overflow;
    }
}
