package shoal.verticles.hub;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Pieces;

/**
 * One file in a commit's list. Its path and hashes are safe to use as names in the cache.
 *
 * @param gitId the SHA-1 of its Git blob, which for a large file is that of the LFS pointer
 * @param sha256 of its content; empty for a small file, which Git holds itself
 * @param xetHash kept for the hub's own client, which reads the same cached list; may be empty
 */
record HubFile(String path, long size, String gitId, String sha256, String xetHash) {
    HubFile {
        requireInside(path);
        if (size < 0 || size > Pieces.MAX_LENGTH || !isGitId(gitId) || !sha256.matches("([0-9a-f]{64})?")) {
            throw new MalformedException(
                    "the hub lists " + path + " without a valid size and hash. Check HF_ENDPOINT.");
        }
    }

    static boolean isGitId(String text) {
        return text.matches("[0-9a-f]{40}");
    }

    /** @throws MalformedException if the name could lead out of the folder that it is resolved in, on any system */
    static void requireInside(String name) {
        if (Stream.of(name.split("[/\\\\]", -1)).anyMatch(part -> part.matches("(?s)\\.{0,2}|[A-Za-z]:.*|.*\\x00.*"))) {
            throw new MalformedException(
                    "the name '" + name + "' leaves the repository's folder. Use another address or repository.");
        }
    }

    /** The hash that its content is checked against, and its name among the cache's blobs. */
    String hash() {
        return sha256.isEmpty() ? gitId : sha256;
    }

    /** A digest that gives {@link #hash} once it is fed the content. */
    MessageDigest newDigest() {
        try {
            MessageDigest digest = MessageDigest.getInstance(sha256.isEmpty() ? "SHA-1" : "SHA-256");
            if (sha256.isEmpty()) {
                digest.update(("blob " + size + "\0").getBytes(StandardCharsets.US_ASCII));
            }
            return digest;
        } catch (NoSuchAlgorithmException impossible) {
            throw new IllegalStateException("every JDK has SHA-1 and SHA-256", impossible);
        }
    }
}
