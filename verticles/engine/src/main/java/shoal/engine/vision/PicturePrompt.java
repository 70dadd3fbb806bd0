package shoal.engine.vision;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PictureSpan;
import shoal.codec.text.PictureMarks;
import shoal.codec.text.Tokenizer;

/**
 * A prompt with a token 0 for each vector of its pictures. Its length is known before any picture is decoded.
 *
 * @param pictures one for each span. A picture in tiles has a span for each, in a row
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
            List<List<Integer>> openings = List.of(List.of(token(kind.begin, tokenizer)));
            if (kind == ProjectorKind.IDEFICS3) {
                openings = openingsOfTiles(picture.tiles(), tokenizer);
                dropSpaceAfterRole(tokens, tokenizer);
            }
            int each = picture.grid().tokens() / openings.size();
            for (List<Integer> opening : openings) {
                tokens.addAll(opening);
                pictures.add(picture);
                spans.add(new PictureSpan(tokens.size(), each, picture.file(), input.bidirectional()));
                tokens.addAll(Collections.nCopies(each, 0));
            }
            tokens.add(token(kind.end, tokenizer));
        }
        return new PicturePrompt(input, List.copyOf(tokens), List.copyOf(spans), List.copyOf(pictures));
    }

    /** What stands before each tile, and before the whole picture that follows them. Each row of tiles is a line. */
    private static List<List<Integer>> openingsOfTiles(TokenGrid tiles, Tokenizer tokenizer) {
        String mark = ProjectorKind.IDEFICS3.begin;
        var texts = new ArrayList<String>();
        for (int row = 1; row <= tiles.rows(); row++) {
            for (int column = 1; column <= tiles.columns(); column++) {
                texts.add((row > 1 && column == 1 ? "\n" : "") + mark + "<row_" + row + "_col_" + column + ">");
            }
        }
        texts.add((texts.isEmpty() ? "" : "\n\n") + mark + "<global-img>");
        return texts.stream().map(text -> tokens(text, tokenizer)).toList();
    }

    /** Idefics' template leaves that space out where a message begins with a picture. It cannot see so from a mark. */
    private static void dropSpaceAfterRole(List<Integer> tokens, Tokenizer tokenizer) {
        List<Integer> role = tokens("User: ", tokenizer);
        if (tokens.subList(Math.max(0, tokens.size() - role.size()), tokens.size())
                .equals(role)) {
            tokens.removeLast();
        }
    }

    private static List<Integer> tokens(String text, Tokenizer tokenizer) {
        return Arrays.stream(tokenizer.encode(text, false, true)).boxed().toList();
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
