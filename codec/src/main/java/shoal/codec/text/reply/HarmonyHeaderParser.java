package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Reads the header of one message of gpt-oss (OpenAI's harmony format) piece by piece. The model puts the pieces in any order,
 * repeats and misspells them, and forgets {@code <|message|>}. The last channel counts.
 */
final class HarmonyHeaderParser {
    enum Body {
        THOUGHT,
        TEXT,
        /** The message has a recipient: {@link #tool}, or one that was not offered. */
        CALL
    }

    static final Pattern TAG = Pattern.compile("<\\|(?:channel|start|message|constrain)\\|>");

    /** Outside of a message, a recipient may come before any tag. */
    static final Pattern START = Pattern.compile(GAP + "(?:" + TAG + "|<\\|end\\|>|to=[\\w.-]{1,256}+" + GAP + "<\\|)");

    private static final int MAX_LENGTH = 1024;
    private static final String WORD = "[^\\s<{]{1,32}+";
    private static final Set<String> NO_TOOLS = Set.of("assistant", "user", "all");
    private static final Pattern MESSAGE = Pattern.compile(GAP + "<\\|message\\|>(?:<\\|message\\|>)?");
    private static final Pattern CHANNEL =
            Pattern.compile(GAP + "<\\|channel\\|>(?:" + GAP + "(?i:(analysis|commentary|final)))?");
    private static final Pattern RECIPIENT = Pattern.compile(GAP + "to=([^\\s<{]{1,300}+)");
    private static final Pattern OTHER_TAG =
            Pattern.compile(GAP + "(?:<\\|start\\|>(?:" + GAP + "assistant)?|<\\|(?:end|constrain)\\|>)");

    /** A content type or a misspelt channel. The same word without more of a header after it begins the message. */
    private static final Pattern OTHER_WORD = Pattern.compile(
            GAP + "(" + WORD + ")(?=(?: " + WORD + "){0,2}?" + GAP + "(?:<\\|(?:message|channel|constrain)\\|>|to=))");

    private static final Pattern TYPE = Pattern.compile(GAP + "(?:json|code)(?=" + GAP + "\\{)");
    /** The model may leave out the space and the tag between a tool's name and the content type. */
    private static final Pattern GLUED_TYPE = Pattern.compile("(?i)json$");

    private static final Pattern THOUGHTS = Pattern.compile("anal|think|thought|reason");

    private final StringBuilder written = new StringBuilder();
    private final Set<String> recipients = new LinkedHashSet<>();
    private String channel = "";
    private boolean hasChannel;
    private boolean complete;

    /** Consumes what it can, and returns true where the message begins. */
    boolean read(LookaheadBuffer in) {
        while (in.ready() && !complete && written.length() < MAX_LENGTH) {
            if (in.take(MESSAGE)) {
                complete = true;
            } else if (in.take(CHANNEL)) {
                hasChannel = true;
                channel = in.captured();
            } else if (in.take(RECIPIENT)) {
                recipients.add(in.captured());
                recipients.removeAll(NO_TOOLS);
            } else if (in.take(OTHER_WORD)) {
                channel = hasChannel && channel.isEmpty() ? in.captured() : channel;
            } else if (!in.take(OTHER_TAG) && !in.take(TYPE)) {
                boolean cutOff = in.takeCutOff(MESSAGE)
                        || in.takeCutOff(CHANNEL)
                        || in.takeCutOff(OTHER_TAG)
                        || !isFinal() && hasChannel && in.takeCutOff(OTHER_WORD);
                return !cutOff && !in.waits();
            }
            written.append(in.taken());
        }
        return complete || written.length() >= MAX_LENGTH;
    }

    /** Whether {@code <|message|>} has come. */
    boolean isComplete() {
        return complete;
    }

    private boolean isFinal() {
        return channel.equalsIgnoreCase("final");
    }

    Body body() {
        if (!recipients.isEmpty()) {
            return Body.CALL;
        }
        boolean thought =
                THOUGHTS.matcher(channel.toLowerCase(Locale.ROOT)).lookingAt() || hasChannel && !complete && !isFinal();
        return thought ? Body.THOUGHT : Body.TEXT;
    }

    /** The offered tool that the message goes to, or the empty string. */
    String tool(ToolSignatures tools) {
        List<String> named = recipients.stream()
                .map(each -> tools.named(each).isEmpty()
                        ? tools.named(GLUED_TYPE.matcher(each).replaceFirst(""))
                        : tools.named(each))
                .distinct()
                .toList();
        return named.size() == 1 ? named.getFirst() : "";
    }

    String written() {
        return written.toString();
    }
}
