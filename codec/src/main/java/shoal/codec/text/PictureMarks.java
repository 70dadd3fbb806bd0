package shoal.codec.text;

import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.regex.Pattern;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * Stands for the pictures of one conversation while a chat template renders it. A mark is random text, which no user can type, and
 * becomes a negative id among the prompt's tokens. So any template takes pictures, in any message.
 */
public final class PictureMarks {
    /** A tokenizer gives -1 for a character that it cannot spell. */
    private static final int FIRST_ID = -2;

    private final String secret = UUID.randomUUID().toString().replace("-", "");

    /** The text for a picture, counted from 0. */
    public String of(int picture) {
        return secret + picture + "p";
    }

    /** Which picture an id stands for; negative for a token of text. */
    public static int picture(int id) {
        return FIRST_ID - id;
    }

    List<Fragment> cut(List<Fragment> fragments) {
        Pattern marks = Pattern.compile(secret + "\\d+p");
        var cut = new ArrayList<Fragment>();
        for (Fragment fragment : fragments) {
            if (!(fragment instanceof Fragment.Text(String text))) {
                cut.add(fragment);
                continue;
            }
            for (String part : marks.splitWithDelimiters(text, 0)) {
                if (marks.matcher(part).matches()) {
                    cut.add(new Fragment.Token(
                            FIRST_ID - Integer.parseInt(part, secret.length(), part.length() - 1, 10)));
                } else if (!part.isEmpty()) {
                    cut.add(new Fragment.Text(part));
                }
            }
        }
        return cut;
    }
}
