package shoal.codec.text;

import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * Turns a conversation into the tokens of its prompt, so that only the template's own text becomes
 * {@link ReservedTokens}.
 *
 * <p>Before rendering, a random mark is put after each character of the input that could begin such a token. The mark
 * consists of digits, so it passes unchanged through tojson, escaping and changes of case. In the result it shows which
 * spellings came from the input. Text is not cut at the borders of messages, so all other tokens are those of the whole
 * prompt. Instances are immutable and thread-safe.
 */
public final class ChatEncoder {
    private static final Pattern TAG = Pattern.compile("[<\\[][^<>\\[\\]\\n]{1,64}[>\\]]");
    private static final int MARK_DIGITS = 12;
    private static final char PRIVATE_USE_FIRST = 0xe000;
    private static final char PRIVATE_USE_LAST = 0xf8ff;

    private final ChatTemplate template;
    private final FragmentTokenizer tokenizer;
    private final Vocabulary vocabulary;
    private final ReservedTokens reserved;

    /** Harmless tags that the template may look for in messages, such as {@code </think>}. They get no mark. */
    private final Set<String> templateTags;

    private final @Nullable PictureMarks pictures;

    /** @throws MalformedException if the tokenizer is not one of a model that generates text */
    public ChatEncoder(ChatTemplate template, Tokenizer tokenizer) {
        if (!(tokenizer instanceof FragmentTokenizer known)) {
            throw new MalformedException("chat needs a SentencePiece or byte-pair tokenizer");
        }
        this.template = template;
        pictures = null;
        this.tokenizer = known;
        vocabulary = known.vocabulary();
        reserved = new ReservedTokens(vocabulary, template);
        templateTags = template.find(TAG).stream()
                .filter(tag -> !reserved.anyStartsWith(tag))
                .collect(Collectors.toUnmodifiableSet());
    }

    /** An encoder that also turns these marks into their ids. */
    public ChatEncoder(ChatEncoder plain, PictureMarks pictures) {
        template = plain.template;
        tokenizer = plain.tokenizer;
        vocabulary = plain.vocabulary;
        reserved = plain.reserved;
        templateTags = plain.templateTags;
        this.pictures = pictures;
    }

    public ChatTemplate template() {
        return template;
    }

    /**
     * The tokens of {@link ChatTemplate#prompt}. The begin token comes first if the model wants one and the template wrote none.
     *
     * @throws TemplateException as {@link ChatTemplate#render} does
     */
    public int[] encode(List<?> messages, @Nullable List<?> tools, Map<String, ? extends @Nullable Object> extra) {
        return encode(messages, tools, extra, "", UnaryOperator.identity());
    }

    /**
     * @param begun the beginning of the answer, which follows the prompt
     * @param expand replaces placeholders that the caller put into the messages; what it writes counts as the template's own text
     */
    public int[] encode(
            List<?> messages,
            @Nullable List<?> tools,
            Map<String, ? extends @Nullable Object> extra,
            String begun,
            UnaryOperator<String> expand) {
        return encode(messages, tools, extra, begun, expand, LocalDateTime.now(ZoneId.systemDefault()));
    }

    int[] encode(
            List<?> messages,
            @Nullable List<?> tools,
            Map<String, ? extends @Nullable Object> extra,
            String begun,
            UnaryOperator<String> expand,
            LocalDateTime now) {
        ChatTemplate chosen = template.forTools(tools);
        List<?> adapted = chosen.adapt(messages, tools, extra);
        String prompt = expand.apply(chosen.renderWithKnownEffort(adapted, tools, true, extra, now) + begun);
        List<Fragment> fragments = vocabulary.split(prompt, true);

        String mark = newMark();
        Map<String, @Nullable Object> markedExtra = new HashMap<>();
        // bos_token and its like are there to name control tokens.
        extra.forEach((name, value) -> markedExtra.put(name, name.endsWith("_token") ? value : markAll(value, mark)));
        String marked = expand.apply(chosen.renderWithKnownEffort(
                        markList(adapted, mark), tools == null ? null : markList(tools, mark), true, markedExtra, now)
                + markText(begun, mark));
        if (!marked.equals(prompt)) {
            // Marks can change what a template does with a text, so the plain prompt is kept wherever it is safe.
            List<Fragment> guarded = split(marked, mark);
            fragments = Arrays.equals(reserved.in(guarded), reserved.in(fragments)) ? fragments : guarded;
        }

        TokenIdList ids = new TokenIdList();
        boolean hasBegin =
                !fragments.isEmpty() && fragments.getFirst().equals(new Fragment.Token(vocabulary.beginOfText()));
        if (vocabulary.addsBegin() && !hasBegin) {
            ids.add(vocabulary.beginOfText());
        }
        tokenizer.encode(pictures == null ? fragments : pictures.cut(fragments), reserved::contains, ids);
        return ids.toArray();
    }

    /** Only its first digit is a 9, so that digits beside a mark cannot shift the place where it is found. */
    private static String newMark() {
        return ThreadLocalRandom.current()
                .ints(MARK_DIGITS, 0, 9)
                .mapToObj(Integer::toString)
                .collect(Collectors.joining("", "9", ""));
    }

    private List<?> markList(List<?> items, String mark) {
        List<@Nullable Object> marked = new ArrayList<>();
        items.forEach(item -> marked.add(markAll(item, mark)));
        return marked;
    }

    private @Nullable Object markAll(@Nullable Object value, String mark) {
        return switch (value) {
            case String text -> markText(text, mark);
            case List<?> items -> markList(items, mark);
            case Map<?, ?> fields -> {
                Map<String, @Nullable Object> marked = new LinkedHashMap<>();
                fields.forEach((key, field) -> marked.put(markText(String.valueOf(key), mark), markAll(field, mark)));
                yield marked;
            }
            case null, default -> value;
        };
    }

    /**
     * Lone brackets are marked too: a template that joins parts or deletes a word could complete a token after them.
     */
    private String markText(String text, String mark) {
        var marked = new StringBuilder(text.length());
        Matcher tag = TAG.matcher(text);
        for (int at = 0; at < text.length(); at = text.offsetByCodePoints(at, 1)) {
            int character = text.codePointAt(at);
            marked.appendCodePoint(character);
            boolean opens = (character == '<' || character == '[')
                    && !(tag.region(at, text.length()).lookingAt() && templateTags.contains(tag.group()));
            if (opens || reserved.beginsAt(text, at)) {
                marked.append(mark);
            }
        }
        return marked.toString();
    }

    /** Cuts the prompt at its special tokens, while a character that it does not use breaks up the marked reserved ones. */
    private List<Fragment> split(String marked, String mark) {
        String prompt = marked.replace(mark, "");
        String breaker = unusedCharacter(prompt);
        var broken = new StringBuilder(prompt.length());
        int copied = 0;
        int removed = 0;
        for (int at = marked.indexOf(mark); at >= 0; at = marked.indexOf(mark, at + mark.length())) {
            int place = at - removed;
            removed += mark.length();
            if (place > 0 && reserved.beginsAt(prompt, prompt.offsetByCodePoints(place, -1))) {
                broken.append(prompt, copied, place).append(breaker);
                copied = place;
            }
        }
        return vocabulary.split(broken.append(prompt, copied, prompt.length()).toString(), true).stream()
                .map(fragment -> fragment instanceof Fragment.Text(String text)
                        ? new Fragment.Text(text.replace(breaker, ""))
                        : fragment)
                .toList();
    }

    private static String unusedCharacter(String text) {
        var used = new BitSet();
        text.chars().forEach(used::set);
        int free = used.nextClearBit(PRIVATE_USE_FIRST);
        if (free > PRIVATE_USE_LAST) {
            throw new MalformedException(
                    "the conversation holds every character from U+E000 to U+F8FF; leave one of them out");
        }
        return Character.toString(free);
    }
}
