package shoal.codec.gguf;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** What people get in place of a model, recognised by its first bytes. The same download would bring each of these again. */
public enum ForeignFile {
    LFS_POINTER(
            "version https://git-lfs",
            "a Git LFS pointer, not the file itself. Run 'git lfs pull' in the model's folder."),
    WEB_PAGE(
            "(?i)(\\xEF\\xBB\\xBF)?\\s*<(!doctype|html|head|body|\\?xml|!--)",
            "a web page. Use the link to the file itself (/resolve/ in place of /blob/), with a token if the model is gated."),
    SERVER_ERROR(
            "\\s*\\{\\s*\"(error|message|detail)\"|(Entry|Repository) not found|Access to model|Invalid (username|credentials)",
            "a server's error message. Read it, then correct the link or the token."),
    REDIRECT(
            "(Found|Temporary Redirect|Moved Permanently)\\. Redirecting",
            "a server's note of a redirect. Use a program that follows it: shoal fetch, or curl -L."),
    ARCHIVE(
            "PK\\x03\\x04|\\x1F\\x8B\\x08|\\xFD7zXZ|\\x28\\xB5\\x2F\\xFD|7z\\xBC\\xAF|Rar!",
            "an archive. Unpack it; for a PyTorch checkpoint, use a GGUF or safetensors release."),
    GGML("lmgg|fmgg|tjgg", "in the GGML format that came before GGUF. Use a GGUF release of the model."),
    SAFETENSORS("(?s).{4}\\x00{4}\\{\"", "a safetensors file. Name the folder that holds it and config.json.");

    /** How many of a file's first bytes are looked at. */
    public static final int START_BYTES = 256;

    private final Pattern start;
    private final String explanation;

    ForeignFile(String start, String explanation) {
        this.start = Pattern.compile(start);
        this.explanation = explanation;
    }

    public static @Nullable ForeignFile of(MemorySegment firstBytes) {
        String text = new String(
                firstBytes
                        .asSlice(0, Math.min(firstBytes.byteSize(), START_BYTES))
                        .toArray(ValueLayout.JAVA_BYTE),
                StandardCharsets.ISO_8859_1);
        return Arrays.stream(values())
                .filter(kind -> kind.start.matcher(text).lookingAt())
                .findFirst()
                .orElse(null);
    }

    /** Cause and remedy, to follow "it is". */
    public String explanation() {
        return explanation;
    }
}
