package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;

/** Reads a {@link JsonToolCallSyntax} as a whole, since its name may come last. */
final class JsonToolCallReader implements CallReader {
    private static final String QUOTE = "[\"']";

    private final ToolSignatures tools;
    private final LookaheadBuffer in;
    private final ReplyEventBuffer out;
    private final BooleanSupplier tagged;
    private final Pattern opening;
    private final StringBuilder json = new StringBuilder();
    private JsonObjectCopier text = new JsonObjectCopier();
    private boolean copied;

    /** @param tagged tells whether a tag has announced the call */
    JsonToolCallReader(ToolSignatures tools, LookaheadBuffer in, ReplyEventBuffer out, BooleanSupplier tagged) {
        this.tools = tools;
        this.in = in;
        this.out = out;
        this.tagged = tagged;
        // The first keys must be a call's, so that an answer in JSON is not held back.
        String other = key(JsonToolCallSyntax.OTHER_KEYS) + "[^,{}\\[]{1,80}+," + GAP;
        String name = key(JsonToolCallSyntax.NAME_KEYS) + "(?:\\{|" + QUOTE + "(?:"
                + Pattern.quote(ToolSignatures.NAMESPACE) + ")?(?:" + tools.regex() + ")" + QUOTE + ")";
        opening = Pattern.compile(GAP + "(?=\\{" + GAP + "(?:" + other + "){0,3}(?:" + name + "|"
                + key(JsonToolCallSyntax.ARGUMENT_KEYS) + "))");
    }

    private static String key(Set<String> keys) {
        return QUOTE + "(?:" + String.join("|", keys) + ")" + QUOTE + GAP + ":" + GAP;
    }

    @Override
    public boolean begins() {
        json.setLength(0);
        text = new JsonObjectCopier();
        copied = false;
        return in.take(opening);
    }

    @Override
    public Result read() {
        copied = copied || text.copy(in, json) || in.isUsedUp();
        boolean surplusBrace = copied && in.at(JsonArguments.BRACE);
        boolean goesOn = copied && in.at(JsonArguments.MEMBER);
        if (!copied || in.waits()) {
            return Result.PENDING;
        }
        ToolCallSyntax.Call call = JsonToolCallSyntax.parse(json.toString(), tools, tagged.getAsBoolean());
        // A brace too many may have closed the arguments before their last members.
        if (call == null
                || goesOn
                || surplusBrace
                        && JsonArguments.hasInnerObject(
                                LiteralConverter.parse(call.arguments().toString()))) {
            out.text().append(json);
            return Result.TEXT;
        }
        out.add(new ReplyEvent.CallStart(call.name()));
        out.arguments().append(call.arguments());
        out.add(new ReplyEvent.CallEnd(true));
        return Result.VALID;
    }
}
