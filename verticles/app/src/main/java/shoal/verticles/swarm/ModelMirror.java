package shoal.verticles.swarm;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.member.Charter;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.driver.Pulse;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.membership.SwarmModel;
import shoal.verticles.peer.Peers;

/**
 * Brings the whole models that {@code up} has named to a machine that is to hand them out: the standby, which replaces the rendezvous when the owner's
 * machine is gone, and a member that was invited for files alone. One event loop.
 */
final class ModelMirror extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(ModelMirror.class);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(10);

    /** A machine that has just joined is told its own layers within this time. */
    private static final Duration FIRST_PAUSE = Duration.ofSeconds(2);

    private static final Duration RETRY = Duration.ofSeconds(30);

    private final Peers peers;
    private final CommandBus bus;
    private final SwarmBook book;
    private final Runnable done;
    private final Set<String> whole = new HashSet<>();
    private final Set<String> warned = new HashSet<>();
    private long notBeforeNanos = System.nanoTime() + FIRST_PAUSE.toNanos();
    private boolean fetching;
    private long modelBytes;

    ModelMirror(Peers peers, CommandBus bus, SwarmBook book, Runnable done) {
        this.done = done;
        this.peers = peers;
        this.bus = bus;
        this.book = book;
    }

    @Override
    public Future<?> start() {

        var pulse =
                new Pulse(vertx, FIRST_PAUSE.toMillis() / 2, Duration.ofHours(1).toMillis(), this::look);
        bus.listen(Addresses.FILE_DAMAGED, _ -> {
            whole.clear();
            pulse.wake();
        });
        book.models().onChange(pulse::wake);
        return Future.succeededFuture();
    }

    /** Returns whether models are missing here. */
    private boolean look() {
        Charter charter = book.roster().charter();
        if (modelBytes != charter.modelBytes()) {
            modelBytes = charter.modelBytes();
            whole.clear();
        }
        List<String> models = named();
        whole.retainAll(models);
        if (!book.models().isMirroredHere() || whole.containsAll(models)) {
            return false;
        }
        if (fetching || System.nanoTime() - notBeforeNanos < 0) {
            return true;
        }
        fetching = true;
        peers.connect(book.owner())
                .compose(owner -> owner.ask(StreamKind.PIECES, new Frame.ListFiles(), ASK_TIMEOUT))
                .compose(answer -> Future.all(((Frame.FileList) answer)
                        .files().stream()
                                .filter(file -> models.stream()
                                        .anyMatch(model -> file.name().equals(model)
                                                || file.name().equals(ProjectorNames.forModel(model))))
                                .map(this::fetch)
                                .toList()))
                .onComplete(result -> {
                    fetching = false;
                    notBeforeNanos = System.nanoTime() + (result.failed() ? RETRY : FIRST_PAUSE).toNanos();
                });
        return true;
    }

    private Future<?> fetch(Frame.FileEntry file) {
        return bus.ask(Addresses.FETCH, Local.FetchFile.copy(file, book.right() == Right.FILES))
                .onSuccess(_ -> {
                    if (whole.add(file.name()) && named().contains(file.name()) && whole.containsAll(named())) {
                        done.run();
                    }
                })
                .onFailure(failure -> LOG.atLevel(warned.add(file.name()) ? Level.WARN : Level.DEBUG)
                        .log("{} is not whole here yet, and is tried again: {}", file.name(), failure.getMessage()));
    }

    private List<String> named() {
        return book.models().all().stream()
                .filter(SwarmModel::kept)
                .map(SwarmModel::file)
                .toList();
    }
}
