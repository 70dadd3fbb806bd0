package shoal.verticles.prefix;

import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.disk.CacheFolder;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.CacheOwners;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.store.ShardStore;

/**
 * Owns a machine's {@link PrefixStore}, and holds it and the coordinators' memory to the swarm's records. Files go on the thread that has
 * changed a record, so a finished exchange of records confirms their deletion.
 */
public final class CacheRetention {
    private static final Logger LOG = LoggerFactory.getLogger(CacheRetention.class);
    private static final long SWEEP_SECONDS = 60;

    private final @Nullable SwarmBook book;
    private final Profile profile;
    private final MachineCacheRules rules;
    private final PrefixStore store;
    private CacheOwners owners;

    /**
     * Make it before the machine meets others, so that an earlier version's files are labelled before it hears of a clearing. It blocks.
     *
     * @param book null for a role
     */
    public CacheRetention(
            Environment environment,
            Profile profile,
            @Nullable SwarmBook book,
            ShardStore files,
            Supplier<List<Local.LoadedShard>> loaded,
            ToIntFunction<Local.LoadedShard> contextLength) {
        this.book = book;
        this.profile = profile;
        rules = new MachineCacheRules(book, files.caches(), loaded, contextLength);
        owners = rules.owners();
        store = new PrefixStore(
                profile.prefix().madeDirectory() instanceof String made
                        ? environment.path(made)
                        : environment.defaultStore().root().resolve(PrefixStore.MADE_DIRECTORY),
                files.root().resolve(CacheFolder.NAME),
                profile.prefix(),
                rules,
                LOG::warn);
        files.caches().use(store.kept);
        sweep();
    }

    public PrefixStore store() {
        return store;
    }

    private void sweep() {
        try {
            store.kept.sweep();
        } catch (IOException failure) {
            LOG.warn(
                    "cached conversations cannot be deleted: {}. Check that folder; Shoal tries again.",
                    failure.toString());
        }
    }

    /** Follows the records and the clock while it is deployed. */
    public Deployable verticle(Peers peers, CommandBus bus) {
        return new VerticleBase() {
            private final OlderNodes older = new OlderNodes(peers, book);
            private List<Runnable> subscriptions = List.of();

            @Override
            public Future<?> start() {
                Runnable review = () -> review(bus, older);
                if (book != null) {
                    subscriptions = Stream.of(book.models(), book.people(), book.clearings())
                            .map(each -> each.onChange(review))
                            .toList();
                    peers.onPeer(older::purge);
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

    private synchronized void review(CommandBus bus, OlderNodes older) {
        CacheOwners before = owners;
        CacheOwners now = rules.owners();
        owners = now;
        List<Hash256> had = rules.everListed().stream().filter(rules::hasModel).toList();
        rules.readModels();
        boolean clears = now.clearsSince(before, CacheOwners.UNKNOWN);
        if (clears) {
            bus.tell(Addresses.CACHES_CLEARED, scope -> now.clearsSince(before, CacheOwners.ofScope(scope)));
        }
        sweep();
        older.purge(
                had.stream().filter(model -> clears || !rules.hasModel(model)).toList());
    }
}
