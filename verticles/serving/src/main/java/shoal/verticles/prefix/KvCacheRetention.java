package shoal.verticles.prefix;

import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileSystemException;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;

/**
 * Owns a machine's {@link PrefixStore}, and holds it and the coordinators' memory to the swarm's records. Files go on the thread that has
 * changed a record, so their deletion has been tried when an exchange of records ends.
 */
public final class KvCacheRetention {
    private static final Logger LOG = LoggerFactory.getLogger(KvCacheRetention.class);
    private static final long SWEEP_SECONDS = 60;

    private final @Nullable LocalSwarmRecords book;
    private final Profile profile;
    private final MachineKvRetentionPolicy rules;
    private final PrefixStore store;
    private CacheOwners owners;

    /**
     * Make it before the machine meets others, so that an earlier version's files are labelled before it hears of a clearing. It blocks.
     *
     * @param book null for a role
     */
    public KvCacheRetention(
            Environment environment,
            Profile profile,
            @Nullable LocalSwarmRecords book,
            ModelFileStore files,
            Supplier<List<StageMessage.LoadedShard>> loaded,
            ToIntFunction<StageMessage.LoadedShard> contextLength) {
        this.book = book;
        this.profile = profile;
        rules = new MachineKvRetentionPolicy(book, files.caches(), loaded, contextLength);
        owners = rules.owners();
        store = new PrefixStore(
                profile.prefix().madeDirectory() instanceof String made
                        ? environment.path(made)
                        : environment.defaultStore().root().resolve(PrefixStore.MADE_DIRECTORY),
                files.root().resolve(KvCacheFolder.NAME),
                profile.prefix(),
                rules,
                LOG::warn);
        files.caches().use(store.kept);
        sweep();
    }

    public PrefixStore store() {
        return store;
    }

    private Reply.Swept sweep() {
        try {
            store.kept.sweep();
            return new Reply.Swept("");
        } catch (IOException failure) {
            LOG.warn(
                    "cached conversations cannot be deleted: {}. Check that folder; Shoal tries again.",
                    failure.toString());
            return new Reply.Swept(
                    causeOf(failure)
                            + ". Run shoal logs there, and delete the file that it names. Shoal also tries again every minute.");
        }
    }

    /** Every person may clear a cache, so the cause names no path. */
    private static String causeOf(IOException failure) {
        return switch (failure.getCause() instanceof FileSystemException inner ? inner : failure) {
            case AccessDeniedException _ -> "permission is denied";
            case DirectoryNotEmptyException _ -> "a folder has the name of a cache file";
            case FileSystemException refused
            when refused.getReason() instanceof String why -> why.strip().replaceFirst("\\.$", "");
            default -> "its disk reports an error";
        };
    }

    /** Follows the records and the clock while it is deployed. */
    public Deployable verticle(PeerNetwork peers, CommandBus bus) {
        return new VerticleBase() {
            private final RoleCacheClearing roles = new RoleCacheClearing(peers, book);
            private List<Runnable> subscriptions = List.of();

            @Override
            public Future<?> start() {
                Runnable review = () -> review(bus, roles);
                if (book != null) {
                    subscriptions = Stream.of(book.models(), book.people(), book.clearings())
                            .map(each -> each.onChange(review))
                            .toList();
                    peers.onPeer(roles::purge);
                    bus.answerLocally(
                            BusAddresses.SWEEP_CACHES, _ -> vertx.executeBlocking(KvCacheRetention.this::sweep));
                }
                vertx.setPeriodic(
                        1000 * Math.min(SWEEP_SECONDS, profile.prefix().maxAgeSeconds()),
                        _ -> vertx.executeBlocking(Executors.callable(() -> {
                            rules.noteLayers();
                            review.run();
                        })));
                return vertx.executeBlocking(Executors.callable(review));
            }

            @Override
            public Future<?> stop() {
                subscriptions.forEach(Runnable::run);
                return Future.succeededFuture();
            }
        };
    }

    private synchronized void review(CommandBus bus, RoleCacheClearing roles) {
        CacheOwners before = owners;
        CacheOwners now = rules.owners();
        owners = now;
        List<Hash256> had = rules.everListed().stream().filter(rules::hasModel).toList();
        rules.readModels();
        boolean clears = now.clearsSince(before, CacheOwners.UNKNOWN);
        if (clears) {
            bus.tell(BusAddresses.CACHES_CLEARED, scope -> now.clearsSince(before, CacheOwners.ofScope(scope)));
        }
        sweep();
        roles.purge(
                had.stream().filter(model -> clears || !rules.hasModel(model)).toList());
    }
}
