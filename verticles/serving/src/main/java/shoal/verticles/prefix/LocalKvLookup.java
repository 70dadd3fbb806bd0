package shoal.verticles.prefix;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.KeyValuePages;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.KvBackupIndex;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.prefix.KvPageCopyEndpoints;
import shoal.engine.prefix.SpareKvBackups;

/** Finds a seed's pages in this node's KV backups and on its disk. Blocking. */
record LocalKvLookup(KvMessage.Seed seed, StateKind kind, SpareKvBackups backups, PrefixStore files)
        implements KvPageTransferHandler.Held {
    private static final Logger LOG = LoggerFactory.getLogger(LocalKvLookup.class);

    /** What the backup brings within this time travels once. It carries all layers, so on a slow link a section gets its own sooner. */
    private static final Duration BACKUP_WAIT = Duration.ofMillis(500);

    @Override
    public int fill(PageMessage.Source source, KeyValuePages pages) {
        KvBackupIndex.Key key = seed.backups().get(seed.append().sources().indexOf(source));
        LayerRange layers = source.layers();
        int from = pages.first();
        int end = from;
        try {
            backups.await(
                    key,
                    from + pages.positions(),
                    BACKUP_WAIT.dividedBy(seed.backups().size()));
            end = fromBackup(key, layers, pages, from);
            if (end == from) {
                end = fromBackup(
                        key, layers, pages, files.read(kind, seed.subject().pages(), layers, pages));
            }
        } catch (InterruptedException stopping) {
            Thread.currentThread().interrupt();
        } catch (IOException unreadable) {
            LOG.warn("layers {}: a kept prefix is not read, so its pages travel: {}", layers, unreadable.getMessage());
        }
        if (end - from >= KvTransferPlanner.LEAST_GAIN) {
            LOG.info("layers {}: positions {} to {} came from this node's own copy", layers, from, end);
        }
        return end;
    }

    private int fromBackup(KvBackupIndex.Key key, LayerRange layers, KeyValuePages pages, int from) throws IOException {
        var runs = new ArrayList<KvBackupIndex.Run<SpareKvBackups.Pages>>();
        int end = backups.with(shelf -> {
            int reached = shelf.continuation(key, from, pages.first() + pages.positions());
            if (reached > from) {
                runs.addAll(shelf.pin(key, from, reached));
            }
            return reached;
        });
        try {
            List<KeyValuePages> cut = runs.stream()
                    .map(run -> run.pages
                            .pages()
                            .layers(layers.first() - key.source().layers().first(), layers.count()))
                    .toList();
            if (!cut.stream().allMatch(run -> run.shape().equals(pages.shape()))) {
                return from;
            }
            KvPageCopyEndpoints.reader(cut).read(pages);
            return end;
        } finally {
            backups.change(shelf -> shelf.unpin(runs));
        }
    }
}
