package shoal.verticles.models;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.web.HttpDownloadResponse;

/**
 * What this machine has seen of a model's source at its last pull. It has no address, since that may hold a secret.
 *
 * @param hash the root of the weights that came
 * @param versions of each file at a web address; none for another source
 * @param projector as {@link #versionOf} the one that the hub had; empty for none
 * @param preset a hash of the system prompt and parameters that came with the source
 */
record PulledSource(String name, String hash, List<Version> versions, String projector, String preset) {
    /** What a web server says of a file. @param size -1 if it states none */
    record Version(String tag, String date, long size) {
        static final Version UNKNOWN = new Version("", "", -1);

        static Version of(HttpDownloadResponse response) {
            String range = response.header("Content-Range");
            return new Version(
                    response.header("ETag").replaceFirst("^W/", ""),
                    response.header("Last-Modified"),
                    response.status() != 206
                            ? response.length()
                            : range.matches(".*/\\d{1,18}") ? Long.parseLong(range.replaceFirst(".*/", "")) : -1);
        }

        /** Null if that cannot be told. */
        @Nullable Boolean differsFrom(Version other) {
            if (size >= 0 && other.size >= 0 && size != other.size) {
                return true;
            }
            if (!tag.isEmpty() && !other.tag.isEmpty()) {
                return !tag.equals(other.tag);
            }
            return date.isEmpty() || other.date.isEmpty() ? null : !date.equals(other.date);
        }
    }

    /** The hub lists no hash for a small file. */
    static String versionOf(ModelPreview.Download file) {
        return file.sha256() + " " + file.size();
    }

    static String hashOf(ModelPreset preset) {
        return Hash256.sha256(preset.withNames(List.of()).toBytes()).toHex();
    }
}
