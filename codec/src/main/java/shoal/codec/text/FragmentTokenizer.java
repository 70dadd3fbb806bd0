package shoal.codec.text;

import java.util.List;
import java.util.function.IntPredicate;

/** A tokenizer whose second step can be run alone, on text that was already cut at its special tokens. */
interface FragmentTokenizer extends Tokenizer {
    Vocabulary vocabulary();

    /** @param reserved tokens that merges must not produce from a fragment of text */
    void encode(List<Vocabulary.Fragment> fragments, IntPredicate reserved, TokenIdList ids);

    @Override
    default int[] encode(String text, boolean addSpecial, boolean parseSpecial) {
        Vocabulary vocabulary = vocabulary();
        TokenIdList ids = new TokenIdList();
        if (addSpecial && vocabulary.addsBegin()) {
            ids.add(vocabulary.beginOfText());
        }
        encode(vocabulary.split(text, parseSpecial), _ -> false, ids);
        if (addSpecial && vocabulary.addsEnd()) {
            ids.add(vocabulary.endOfText());
        }
        return ids.toArray();
    }
}
