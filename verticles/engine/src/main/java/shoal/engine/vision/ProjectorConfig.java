package shoal.engine.vision;

import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;

/**
 * What the header of a projector file says.
 *
 * @param patch pixels along a side of a patch
 * @param merge patches along a side of a token
 * @param maxSide tokens along a side of a picture
 * @param tiling null where a picture is read whole
 */
public record ProjectorConfig(
        ProjectorKind kind,
        int patch,
        int merge,
        int vectorWidth,
        int minPixels,
        int maxPixels,
        int maxSide,
        boolean hasAudio,
        @Nullable Tiling tiling) {
    /** Of one picture, whatever a file allows. */
    public static final int MAX_TOKENS = 4096;

    public static final String AUDIO_NOTE = "its audio encoder is passed over; Shoal takes only text and pictures";

    private static final String KEYS = "clip.vision.";
    private static final int MAX_TOKEN_SIDE = 64;
    private static final int MAX_TILE_SIDE = 512;

    /** Along a side: vocabularies have marks for so many. */
    private static final int MAX_TILES = 6;

    /** For pictures that are read whole. */
    public ProjectorConfig(
            ProjectorKind kind,
            int patch,
            int merge,
            int vectorWidth,
            int minPixels,
            int maxPixels,
            int maxSide,
            boolean hasAudio) {
        this(kind, patch, merge, vectorWidth, minPixels, maxPixels, maxSide, hasAudio, null);
    }

    /** @throws MalformedException if the file is no projector that Shoal runs */
    public static ProjectorConfig of(Gguf header) {
        ProjectorKind kind = kind(header);
        if (kind == ProjectorKind.IDEFICS3) {
            return ofTiles(header);
        }
        boolean qwen = kind == ProjectorKind.QWEN3VL_MERGER;
        int merge = qwen ? 2 : number(header, "projector.scale_factor", 3, 4);
        int patch = number(header, "patch_size", 0, MAX_TOKEN_SIDE / merge);
        if (kind == ProjectorKind.GEMMA4UV) { // A token is one large patch.
            patch *= merge;
            merge = 1;
        }
        int area = patch * merge * patch * merge;
        int deepstack = (int) header.tensors().stream()
                .filter(tensor -> tensor.name().matches("v\\.deepstack\\.\\d{1,2}\\.fc1\\.weight"))
                .count();
        long side = qwen
                ? MAX_TOKENS
                : header.requiredTensor("v.position_embd.weight").dimension(1) / merge;
        return new ProjectorConfig(
                kind,
                patch,
                merge,
                number(header, "projection_dim", 0, 1 << 14) * (1 + deepstack),
                qwen ? number(header, "image_min_pixels", 8 * area, Integer.MAX_VALUE) : 70 * area,
                qwen
                        ? Math.min(
                                MAX_TOKENS * area,
                                number(header, "image_max_pixels", MAX_TOKENS * area, Integer.MAX_VALUE))
                        : 1120 * area,
                Math.clamp(side, 1, MAX_TOKENS),
                header.booleanValue("clip.has_audio_encoder", false));
    }

    private static ProjectorConfig ofTiles(Gguf header) {
        int merge = number(header, "projector.scale_factor", 2, 4);
        int patch = number(header, "patch_size", 0, MAX_TOKEN_SIDE / merge);
        int side = number(header, "image_size", 0, MAX_TILE_SIDE);
        if (side / patch == 0 || side / patch % merge != 0) {
            throw new MalformedException(
                    "a tile of " + side + " pixels has no whole tokens; download the projector again");
        }
        int most = Math.ceilDiv(number(header, "preproc_image_size", 4 * side, MAX_TILES * side), side);
        var tiling = new Tiling(side, side / patch / merge, most);
        return new ProjectorConfig(
                ProjectorKind.IDEFICS3,
                patch,
                merge,
                number(header, "projection_dim", 0, 1 << 14),
                side * side,
                side * side,
                tiling.tokenSide(),
                false,
                tiling);
    }

    private static ProjectorKind kind(Gguf header) {
        if (!"clip".equals(header.text("general.architecture"))) {
            throw new MalformedException(
                    "it is no projector; name the file with 'mmproj' in its name from the model's repository");
        }
        // A file with an audio part has a type for each part.
        String type = header.text(
                header.text(KEYS + "projector_type") != null ? KEYS + "projector_type" : "clip.projector_type");
        return Stream.of(ProjectorKind.values())
                .filter(kind -> kind.toString().equals(type))
                .findFirst()
                .orElseThrow(
                        () -> new MalformedException(
                                (type == null ? "it has no vision encoder" : "its type is " + type)
                                        + ", and Shoal runs qwen3vl_merger (Qwen3-VL, Qwen 3.5), gemma4v and gemma4uv (Gemma 4) and idefics3 (SmolVLM); use one of these models for pictures"));
    }

    /** @param absent 0 for a key that must be there */
    static int number(Gguf header, String key, int absent, int most) {
        int value = absent == 0 ? header.requiredInt(KEYS + key) : header.intValue(KEYS + key, absent);
        if (value < 1 || value > most) {
            throw new MalformedException(
                    KEYS + key + " is " + value + ", allowed 1.." + most + "; download the projector again");
        }
        return value;
    }

    /** Pixels along a side of a token. */
    public int tokenSide() {
        return patch * merge;
    }

    /** A picture of this size as the projector takes it. @param maxTokens as for {@link #grid} */
    public Picture picture(Hash256 file, int width, int height, int maxTokens) {
        return tiling == null
                ? new Picture(file, grid(width, height, maxTokens))
                : tiling.picture(file, width, height, maxTokens);
    }

    /** What {@link Projector#encode} takes for that picture. */
    public Pixels resize(Pixels pixels, Picture picture) {
        return tiling == null ? resize(pixels, picture.grid()) : tiling.cut(pixels, picture.tiles());
    }

    /** The tokens for a picture of this size that is read whole. @param maxTokens a lower limit than the projector's, or 0 */
    public TokenGrid grid(int width, int height, int maxTokens) {
        double side = tokenSide();
        double most = maxTokens == 0 ? maxPixels : Math.min(maxPixels, maxTokens * side * side);
        double least = Math.min(minPixels, most);
        double columns = rounded(width / side);
        double rows = rounded(height / side);
        if (columns * rows * side * side < least) {
            double growth = Math.sqrt(least / ((double) width * height));
            columns = Math.ceil(width * growth / side);
            rows = Math.ceil(height * growth / side);
        }
        if (columns * rows * side * side > most) {
            double shrinking = Math.sqrt((double) width * height / most);
            columns = Math.floor(width / shrinking / side);
            rows = Math.floor(height / shrinking / side);
        }
        // A thin strip gets a whole row of tokens, and would pass the limit by its length.
        int longest = Math.clamp((long) (most / side / side), 1, maxSide);
        return new TokenGrid(Math.clamp((long) columns, 1, longest), Math.clamp((long) rows, 1, longest));
    }

    private double rounded(double tokens) {
        return Math.max(1, kind == ProjectorKind.QWEN3VL_MERGER ? Math.rint(tokens) : Math.floor(tokens + 0.5));
    }

    public Pixels resize(Pixels picture, TokenGrid grid) {
        return picture.resized(grid.columns() * tokenSide(), grid.rows() * tokenSide());
    }
}
