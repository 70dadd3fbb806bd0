package shoal.bridge.vision;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import shoal.bridge.model.text.PictureMarks;
import shoal.bridge.model.text.Tokenizer;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PictureSpan;

/**
 * A prompt with a token 0 for each vector of its pictures. Its length is known before any picture is decoded.
 *
 * @param pictures one for each span
 */
public record PicturePrompt(PictureInput input, List<Integer> tokens, List<PictureSpan> spans, List<Picture> pictures) {
    /**
     * @param marked tokens, with the ids of {@link PictureMarks} for the given pictures
     * @throws MalformedException if the vocabulary lacks the tokens around a picture
     */
    public static PicturePrompt of(List<Integer> marked, List<Picture> given, PictureInput input, Tokenizer tokenizer) {
        var tokens = new ArrayList<Integer>();
        var spans = new ArrayList<PictureSpan>();
        var pictures = new ArrayList<Picture>();
        for (int id : marked) {
            if (PictureMarks.picture(id) < 0) {
                tokens.add(id);
                continue;
            }
            ProjectorKind kind = Objects.requireNonNull(input.kind());
            Picture picture = given.get(PictureMarks.picture(id));
            tokens.add(token(kind.begin, tokenizer));
            pictures.add(picture);
            spans.add(new PictureSpan(tokens.size(), picture.grid().tokens(), picture.file(), input.bidirectional()));
            tokens.addAll(Collections.nCopies(picture.grid().tokens(), 0));
            tokens.add(token(kind.end, tokenizer));
        }
        return new PicturePrompt(input, List.copyOf(tokens), List.copyOf(spans), List.copyOf(pictures));
    }

    private static int token(String text, Tokenizer tokenizer) {
        int[] ids = tokenizer.encode(text, false, true);
        if (ids.length != 1) {
            throw new MalformedException(
                    "the model's vocabulary lacks " + text + ", which marks a picture; use another file of this model");
        }
        return ids[0];
    }
}
