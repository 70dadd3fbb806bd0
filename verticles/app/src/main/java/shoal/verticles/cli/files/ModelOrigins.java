package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubCacheRepair;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.progress.Progress;
import shoal.verticles.store.FileHasher;
import shoal.verticles.web.FileRepair;
import shoal.verticles.web.HttpDownloadClient;

/** Restores a damaged model that Shoal has downloaded or converted. A user's own file is never written to. */
public final class ModelOrigins {
    private static final Logger LOG = LoggerFactory.getLogger(ModelOrigins.class);

    private static final ResolveListener QUIET = new ResolveListener() {
        @Override
        public void note(String line) {
            LOG.info("{}", line);
        }

        @Override
        public void progress(Progress now) {}
    };

    private final Environment environment;
    private final FileHasher hasher;
    private final Set<Hash256> begun = ConcurrentHashMap.newKeySet();

    public ModelOrigins(Environment environment) {
        this.environment = environment;
        hasher = new FileHasher(BlockHashers.best());
    }

    /** It blocks, and logs the outcome. Several roles report a file, often piece by piece, so it ignores a file that it works on or has given up. */
    public void restore(Path damaged, Metainfo metainfo) {
        // The store repairs its own files, and moves them for that.
        if (!Files.exists(damaged) || !begun.add(metainfo.piecesRoot())) {
            return;
        }
        Pieces pieces = metainfo.pieces();
        FileRepair.Check check = copy -> hasher.wrongPieces(copy, metainfo).stream()
                .map(piece -> new ByteRange(pieces.offsetOf(piece), pieces.sizeOf(piece)))
                .toList();
        try {
            var repair = new FileRepair(damaged.toRealPath(), check);
            boolean isSound = check.wrongRanges(repair.file()).isEmpty();
            if (!isSound
                    && (WebModel.restore(repair, environment)
                            || new HubCacheRepair(environment.variables(), QUIET).restore(repair))) {
                LOG.warn("{} is sound again.", repair.file());
                isSound = true;
            }
            if (isSound) {
                begun.remove(metainfo.piecesRoot());
            }
        } catch (IOException failure) {
            warn(damaged, HttpDownloadClient.reason(failure));
        } catch (MalformedException failure) {
            warn(damaged, String.valueOf(failure.getMessage()));
        }
    }

    private static void warn(Path damaged, String reason) {
        LOG.warn("{} could not be restored, which the next start tries again: {}", damaged, reason);
    }
}
