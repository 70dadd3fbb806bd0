package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.ByteRange;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.hub.CacheRepair;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.store.FileHasher;
import shoal.verticles.web.FileRepair;
import shoal.verticles.web.WebClient;

/** Restores a damaged model that Shoal has downloaded or converted. A user's own file is never written to. */
public final class ModelOrigins {
    private static final Logger LOG = LoggerFactory.getLogger(ModelOrigins.class);

    private static final ResolveListener QUIET = new ResolveListener() {
        @Override
        public void note(String line) {
            LOG.info("{}", line);
        }

        @Override
        public void progress(String file, long done, long total) {}
    };

    private final Map<String, String> environment;
    private final FileHasher hasher;

    public ModelOrigins(Map<String, String> environment) {
        this.environment = environment;
        hasher = new FileHasher(BlockHashers.best());
    }

    /** It blocks, and logs the outcome. Several roles may report the same file, so calls take turns. */
    public synchronized void restore(Path damaged, Metainfo metainfo) {
        Pieces pieces = metainfo.pieces();
        FileRepair.Check check = copy -> hasher.wrongPieces(copy, metainfo).stream()
                .map(piece -> new ByteRange(pieces.offsetOf(piece), pieces.sizeOf(piece)))
                .toList();
        try {
            var repair = new FileRepair(damaged.toRealPath(), check);
            if (!check.wrongRanges(repair.file()).isEmpty()
                    && (WebModel.restore(repair, environment) || new CacheRepair(environment, QUIET).restore(repair))) {
                LOG.warn("{} is sound again.", repair.file());
            }
        } catch (IOException failure) {
            warn(damaged, WebClient.reason(failure));
        } catch (MalformedException failure) {
            warn(damaged, String.valueOf(failure.getMessage()));
        }
    }

    private static void warn(Path damaged, String reason) {
        LOG.warn("{} could not be restored, which the next start tries again: {}", damaged, reason);
    }
}
