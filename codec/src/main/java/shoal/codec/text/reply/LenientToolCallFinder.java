package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the opening of a call that does not begin as its form does: with a tag in another spelling or from another family, with
 * a tag too many or too few, in a code fence, or as a bare object. It steps over such wrapping until a reader finds its call.
 */
final class LenientToolCallFinder {
    /** This many pieces of wrapping may come before a call, which bounds the text that is held back. */
    private static final int MAX_WRAPPING = 8;

    private static final List<String> CALL_TAGS = List.of(
            "<tool_call>", "<tool_calls>", "<function_call>", "<tool>", "<tools>", "<|python_tag|>", "[TOOL_CALLS]");

    /** Answers are written in these too, so they announce nothing. */
    private static final List<String> WRAPPERS = List.of("<response>", "<json>", "<xml>", "<function>");

    private static final Pattern FENCE =
            Pattern.compile(GAP + "```(?i:json|xml|python|tool_?calls?|tool_code)?(?![\\w`])");
    private static final Pattern LIST = Pattern.compile(GAP + "\\[");
    private static final Pattern WRAPPER = Pattern.compile(GAP + tags(WRAPPERS.stream()));

    private final ToolCallSyntax form;
    private final ToolSignatures tools;
    private final LookaheadBuffer in;
    private final ReplyEventBuffer out;
    private final Pattern callTag;
    private final Pattern announcement;
    private final Pattern closing;
    private final CallReader objects;
    private final CallReader pythonList;
    private @Nullable List<CallReader> withTag;
    private @Nullable List<CallReader> afterTag;
    private int wrapping;
    private boolean tagged;
    private boolean fenced;

    LenientToolCallFinder(ToolCallSyntax form, ToolSignatures tools, LookaheadBuffer in, ReplyEventBuffer out) {
        this.form = form;
        this.tools = tools;
        this.in = in;
        this.out = out;
        Stream<String> own = form.first().spellings().stream()
                .flatMap(each -> TemplateOutputDiff.tags(TemplateOutputDiff.before(each, Marker.NAME)).stream());
        callTag = Pattern.compile(GAP + "(?:" + tags(Stream.concat(own, CALL_TAGS.stream())) + "|" + words(form) + ")");
        announcement = Pattern.compile(callTag + "|" + GAP
                + formsWithTag().map(each -> each.first().regex()).collect(Marker.anyOf()));
        Stream<String> closers = Stream.concat(
                Stream.of(form.tail(), form.last()).flatMap(marker -> TemplateOutputDiff.tags(marker.text()).stream()),
                Stream.concat(CALL_TAGS.stream(), WRAPPERS.stream()).map(tag -> tag.replaceFirst("^.\\|?", "</")));
        closing = Pattern.compile(GAP + "(?:" + tags(closers) + "|[\\]},;])");
        objects = new JsonToolCallReader(tools, in, out, () -> tagged);
        pythonList = reader(KnownReplySyntaxes.PYTHON_LIST);
    }

    private static String tags(Stream<String> tags) {
        return tags.distinct().map(TemplateOutputDiff::anySpelling).collect(Marker.anyOf());
    }

    /** Some families announce their calls in plain words, such as {@code functools[}. */
    private static String words(ToolCallSyntax form) {
        String opening = TemplateOutputDiff.before(form.first().text(), "{");
        return opening.contains(Marker.NAME)
                        || !TemplateOutputDiff.tags(opening).isEmpty()
                ? Marker.NEVER
                : Marker.unlessBlank(opening).regex();
    }

    /** The forms whose opening is a tag with the name in it. */
    private Stream<ToolCallSyntax> formsWithTag() {
        return Stream.concat(form.withNameInTag(), KnownReplySyntaxes.FUNCTION_TAGS.stream());
    }

    private CallReader reader(ToolCallSyntax other) {
        return new ToolCallParser(other, false, tools, in, out);
    }

    /** Whether a tag comes next that announces a call. */
    boolean isAnnounced() {
        return in.at(announcement);
    }

    /** Forgets the wrapping of the call before. */
    void reset(boolean keepsFence) {
        wrapping = 0;
        tagged = false;
        fenced &= keepsFence;
    }

    boolean isTagged() {
        return tagged;
    }

    /** The reader that has taken the opening of a call, if one comes next. */
    @Nullable CallReader begins() {
        if (objects.begins()) {
            return objects;
        }
        if (pythonList.begins()) {
            return pythonList;
        }
        if (!tagged && !isAnnounced()) {
            return null;
        }
        // Most replies never come here, and a reader's patterns hold the names of all tools.
        if (withTag == null || afterTag == null) {
            withTag = formsWithTag().map(this::reader).toList();
            afterTag = new ArrayList<>(withTag);
            Stream.concat(form.withoutFirstTags(), KnownReplySyntaxes.AFTER_ANY_TAG.stream())
                    .map(this::reader)
                    .forEach(afterTag::add);
        }
        for (CallReader reader : tagged ? afterTag : withTag) {
            if (reader.begins()) {
                return reader;
            }
        }
        return null;
    }

    /** Takes one piece of what may stand before a call. */
    boolean skipsWrapping() {
        if (wrapping == MAX_WRAPPING) {
            return false;
        }
        if (in.take(callTag)) {
            tagged = true;
        } else if (!fenced && in.take(FENCE)) {
            fenced = true;
        } else if (!in.take(WRAPPER) && !in.take(LIST)) {
            return false;
        }
        wrapping++;
        return true;
    }

    /** Takes one piece of what may stand after a call. */
    boolean skipsClosing() {
        if (fenced && in.take(FENCE)) {
            fenced = false;
            return true;
        }
        return in.take(closing);
    }
}
