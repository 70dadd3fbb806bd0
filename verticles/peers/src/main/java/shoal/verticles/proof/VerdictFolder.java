package shoal.verticles.proof;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.audit.Evidence;
import shoal.core.audit.Verdict;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.databind.json.JsonMapper;

/**
 * A coordinator's verdicts on disk: {@code ID.json} for each barred node, and beside it {@code ID.evidence.json} where this coordinator
 * was the judge. A node is barred for as long as the first file is there. Blocking.
 */
public record VerdictFolder(Path directory) {
    private static final Logger LOG = LoggerFactory.getLogger(VerdictFolder.class);
    private static final Pattern VERDICT = Pattern.compile("[0-9a-f]{64}\\.json");
    private static final long MAX_VERDICT_BYTES = 64 * 1024;

    public static VerdictFolder of(Profile profile) {
        return new VerdictFolder(
                profile.store().directoryPath().toAbsolutePath().resolve("liars"));
    }

    public Path verdictOf(NodeId node) {
        return directory.resolve(node.toHex() + ".json");
    }

    public Path evidenceOf(NodeId node) {
        return directory.resolve(node.toHex() + ".evidence.json");
    }

    /** The nodes that have a verdict's file, whatever it holds. */
    public Set<NodeId> barred() throws IOException {
        if (!Files.isDirectory(directory)) {
            return Set.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> String.valueOf(file.getFileName()))
                    .filter(VERDICT.asMatchPredicate())
                    .map(name -> NodeId.parse(name.substring(0, name.indexOf('.'))))
                    .collect(Collectors.toSet());
        }
    }

    /** Null, with a line in the log, if the file is damaged. */
    public @Nullable Verdict read(NodeId node) {
        Path file = verdictOf(node);
        try {
            Bounds.requireRange("its size", Files.size(file), 0, MAX_VERDICT_BYTES);
            return ProofJson.read(JsonText.parse(TextFile.read(file)), Verdict.class);
        } catch (IOException | IllegalArgumentException | MalformedException | ProfileException damaged) {
            LOG.warn(
                    "{} is no verdict: {}. The node stays barred until the file is removed",
                    file,
                    damaged.getMessage());
            return null;
        }
    }

    public void write(Verdict verdict) throws IOException {
        write(verdictOf(verdict.node()), verdict);
    }

    public void write(Evidence evidence) throws IOException {
        write(evidenceOf(evidence.claim().node()), evidence);
    }

    /** Evidence gives a prompt away, so it is its owner's alone. */
    private void write(Path file, Record record) throws IOException {
        Files.createDirectories(directory);
        AtomicFile.write(
                file, JsonMapper.shared().writeValueAsString(ProofJson.write(record)), AtomicFile.Option.OWNER_ONLY);
    }
}
