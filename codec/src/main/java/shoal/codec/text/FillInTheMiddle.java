package shoal.codec.text;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * Writes the prompt from which a model writes what lies between two texts (Bavarian et al. 2022, "Efficient Training of Language
 * Models to Fill in the Middle"). Immutable.
 */
public final class FillInTheMiddle {
    /** Another file that the editor shows to the model. */
    public record Excerpt(String name, String text) {}

    /** @param middle null where the answer follows the prefix directly */
    private record Spelling(
            String prefix, String suffix, @Nullable String middle, boolean suffixFirst) {}

    private static final List<Spelling> SPELLINGS = List.of(
            new Spelling("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>", false), // Qwen, CodeGemma, Granite 4
            new Spelling("<fim_prefix>", "<fim_suffix>", "<fim_middle>", false), // StarCoder, Granite 3
            new Spelling("<fim-prefix>", "<fim-suffix>", "<fim-middle>", false), // SantaCoder
            new Spelling("<｜fim▁begin｜>", "<｜fim▁hole｜>", "<｜fim▁end｜>", false), // DeepSeek
            new Spelling("▁<PRE>", "▁<SUF>", "▁<MID>", false), // Code Llama
            new Spelling("<PRE>", "<SUF>", "<MID>", false),
            new Spelling("<|code_prefix|>", "<|code_suffix|>", "<|code_middle|>", false), // GLM
            new Spelling("<|prefix|>", "<|suffix|>", "<|middle|>", false), // Falcon
            new Spelling("<[fim-prefix]>", "<[fim-suffix]>", "<[fim-middle]>", true), // Seed-Coder
            new Spelling("[PREFIX]", "[SUFFIX]", null, true)); // Codestral

    /** The texts of the tokens around a gap, in all families. */
    static final Set<String> MARKERS = SPELLINGS.stream()
            .flatMap(each -> Stream.of(each.prefix, each.suffix, each.middle))
            .filter(Objects::nonNull)
            .collect(Collectors.toUnmodifiableSet());

    /** SentencePiece merges this character with nothing that follows it. */
    private static final String LONER = "☺";

    private final FragmentTokenizer tokenizer;
    private final Vocabulary vocabulary;
    private final int prefix;
    private final int suffix;
    private final int middle;
    private final boolean suffixFirst;
    private final int repository;
    private final int file;

    private FillInTheMiddle(
            Gguf header, FragmentTokenizer tokenizer, int prefix, int suffix, int middle, boolean suffixFirst) {
        this.tokenizer = tokenizer;
        this.prefix = prefix;
        this.suffix = suffix;
        this.middle = middle;
        this.suffixFirst = suffixFirst;
        vocabulary = tokenizer.vocabulary();
        repository = named(header, vocabulary, "fim_rep", spelled(vocabulary, "<|repo_name|>", "<repo_name>"));
        file = named(
                header, vocabulary, "fim_sep", spelled(vocabulary, "<|file_sep|>", "<file_sep>", "<|file_separator|>"));
    }

    /** Null if the model has no such tokens. */
    public static @Nullable FillInTheMiddle of(Gguf header, Tokenizer tokenizer) {
        if (!(tokenizer instanceof FragmentTokenizer fragments)) {
            return null;
        }
        Vocabulary vocabulary = fragments.vocabulary();
        // Known spellings come first, since metadata does not tell the order, and old files name another family's ids.
        for (Spelling each : SPELLINGS) {
            int prefix = spelled(vocabulary, each.prefix);
            int suffix = spelled(vocabulary, each.suffix);
            int middle = each.middle == null ? -1 : spelled(vocabulary, each.middle);
            if (prefix >= 0 && suffix >= 0 && (middle >= 0 || each.middle == null)) {
                return new FillInTheMiddle(header, fragments, prefix, suffix, middle, each.suffixFirst);
            }
        }
        int prefix = named(header, vocabulary, "fim_pre", -1);
        int suffix = named(header, vocabulary, "fim_suf", -1);
        int middle = named(header, vocabulary, "fim_mid", -1);
        return prefix < 0 || suffix < 0 || middle < 0
                ? null
                : new FillInTheMiddle(header, fragments, prefix, suffix, middle, false);
    }

    private static int named(Gguf header, Vocabulary vocabulary, String name, int absent) {
        return Vocabulary.specialToken(header, name, vocabulary.size(), absent);
    }

    private static int spelled(Vocabulary vocabulary, String... texts) {
        return Arrays.stream(texts)
                .map(vocabulary::id)
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(-1);
    }

    /**
     * All texts stay text, whatever markers they spell.
     *
     * @param room the most tokens that the prompt may have. The oldest excerpts give way first, and then what is farthest from the
     *     gap; the text before it keeps three quarters of the room if it needs them
     */
    public List<Integer> prompt(String before, String after, List<Excerpt> excerpts, int room) {
        List<Integer> head = text(before);
        List<Integer> tail = withinText(after);
        List<Integer> others = excerpts(excerpts);

        int left = Math.max(0, room - (vocabulary.addsBegin() ? 1 : 0) - (middle < 0 ? 2 : 3));
        tail = tail.subList(0, Math.min(tail.size(), Math.max(left / 4, left - head.size())));
        head = last(head, left - tail.size());
        others = last(others, left - tail.size() - head.size());

        var tokens = new ArrayList<Integer>();
        if (vocabulary.addsBegin()) {
            tokens.add(vocabulary.beginOfText());
        }
        tokens.addAll(others);
        tokens.add(suffixFirst ? suffix : prefix);
        tokens.addAll(suffixFirst ? tail : head);
        tokens.add(suffixFirst ? prefix : suffix);
        tokens.addAll(suffixFirst ? head : tail);
        if (middle >= 0) {
            tokens.add(middle);
        }
        return tokens;
    }

    /** After a gap some models begin another file, with tokens that end no other text. Empty unless the prompt asks for a gap. */
    public List<String> stopTexts(List<Integer> prompt) {
        return prompt.isEmpty() || prompt.getLast() != middle
                ? List.of()
                : IntStream.of(prefix, suffix, middle, repository, file)
                        .filter(id -> id >= 0)
                        .mapToObj(vocabulary::text)
                        .toList();
    }

    private static List<Integer> last(List<Integer> tokens, int count) {
        return tokens.subList(Math.max(0, tokens.size() - count), tokens.size());
    }

    /** As the files of a repository (Qwen2.5-Coder Technical Report, section 3.2.2), where the model has tokens for that. */
    private List<Integer> excerpts(List<Excerpt> excerpts) {
        var tokens = new ArrayList<Integer>();
        boolean asRepository = file >= 0 && !excerpts.isEmpty();
        if (asRepository && repository >= 0) {
            tokens.add(repository);
            tokens.addAll(withinText("project\n"));
        }
        for (Excerpt each : excerpts) {
            if (asRepository) {
                tokens.add(file);
            }
            tokens.addAll(withinText(each.name + "\n" + each.text + (each.text.endsWith("\n") ? "" : "\n")));
        }
        if (asRepository) {
            tokens.add(file);
            tokens.addAll(withinText("current\n"));
        }
        return tokens;
    }

    /** Without the space that SentencePiece puts before a text, which would shift a line's indentation. */
    private List<Integer> withinText(String text) {
        List<Integer> loner = text(LONER);
        if (loner.isEmpty()
                || !new String(tokenizer.bytes(loner.getFirst(), false), StandardCharsets.UTF_8).startsWith(" ")) {
            return text(text);
        }
        List<Integer> tokens = text(LONER + text);
        return tokens.subList(loner.size(), tokens.size());
    }

    private List<Integer> text(String text) {
        List<Fragment> fragments = vocabulary.split(text, false).stream()
                .map(each -> each instanceof Fragment.Token(int id) && isReserved(id)
                        ? new Fragment.Text(vocabulary.text(id))
                        : each)
                .toList();
        var ids = new TokenIdList();
        tokenizer.encode(fragments, this::isReserved, ids);
        return Arrays.stream(ids.toArray()).boxed().toList();
    }

    private boolean isReserved(int id) {
        return id == prefix
                || id == suffix
                || id == middle
                || id == repository
                || id == file
                || vocabulary.isControl(id);
    }
}
