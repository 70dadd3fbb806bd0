package shoal.verticles.models;

import io.vertx.core.Context;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.Executors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.models.MirrorController;
import shoal.core.models.MirrorController.Effect;
import shoal.core.models.MirrorController.Input;
import shoal.core.models.ModelFiles;
import shoal.verticles.driver.StateMachineDriver;

/** Drives the {@link MirrorController}. Its looks and deletions run on threads that end with their work. Any thread may call it. */
final class MirrorDriver {
    private static final Logger LOG = LoggerFactory.getLogger(MirrorDriver.class);

    private final Context context;
    private final ModelsContext host;
    private final DiskReportCollector disks;
    private final SharedDiskSurvey shared;
    private final OwnDiskIntent intent;
    private final DiskReconcilerDriver keeper;
    private final StateMachineDriver<Input, Effect> driver;
    private volatile MirrorController.Part part = MirrorController.Part.MEMBER;
    private volatile boolean isReminded;

    /** Make it on the verticle's context. */
    MirrorDriver(
            Context context,
            ModelsContext host,
            DiskReportCollector disks,
            SharedDiskSurvey shared,
            OwnDiskIntent intent,
            DiskReconcilerDriver keeper) {
        this.context = context;
        this.host = host;
        this.disks = disks;
        this.shared = shared;
        this.intent = intent;
        this.keeper = keeper;
        driver = new StateMachineDriver<>(
                context.owner(),
                new MirrorController(host.book().machine(), intent.now().mirrored()),
                new Input.Tick(),
                this::carryOut);
    }

    /** A machine has come or gone, so this one may keep the survey now. */
    void machinesChanged() {
        driver.feed(new Input.Stirred());
    }

    /** A disk, the list or the roster has changed. Most members of a large swarm wait to be reminded instead. */
    void disksChanged() {
        if (part != MirrorController.Part.MEMBER || hasCopies()) {
            driver.feed(new Input.Stirred());
        }
    }

    void reminded() {
        isReminded = true;
        driver.feed(new Input.Stirred());
    }

    private boolean hasCopies() {
        return host.book().right() == Right.FILES || !intent.now().mirrored().isEmpty();
    }

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Plan() -> work(this::plan, new Input.Planned(null, MirrorController.Part.CONTROLLER));
            case Effect.Mirror(Set<Hash256> due, Set<Hash256> mirrored) -> {
                keeper.mirror(due);
                context.executeBlocking(Executors.callable(() -> intent.mirror(mirrored)))
                        .onComplete(_ -> disks.spread());
            }
            case Effect.Drop(ModelFiles files, List<FileEntry> surplus) ->
                work(
                        () -> new Input.Dropped(files.root(), drop(files, surplus)),
                        new Input.Dropped(files.root(), false));
            case Effect.Remind(NodeId machine) -> disks.remind(machine);
        }
    }

    private void work(Callable<Input> task, Input ifFailed) {
        Thread.ofVirtual().name("model-mirrors").start(() -> {
            Input result = ifFailed;
            try {
                result = task.call();
            } catch (CancellationException ended) {
                return; // The machine has ended.
            } catch (Exception failure) {
                LOG.debug("the models' copies are not in order yet: {}", ModelsContext.reason(failure));
            }
            driver.feed(result);
        });
    }

    private Input plan() throws Exception {
        boolean wasReminded = isReminded;
        isReminded = false;
        MirrorController.Part now = shared.part();
        part = now;
        if (now != MirrorController.Part.KEEPER && !wasReminded && !hasCopies()) {
            return new Input.Planned(null, now);
        }
        disks.lookAtOwn();
        return new Input.Planned(shared.known(), now);
    }

    private boolean drop(ModelFiles files, List<FileEntry> surplus) throws IOException {
        boolean hadIt = host.store().ownBytes(files.root()) > 0;
        for (FileEntry file : surplus) {
            if (keeper.isCopying(files.root()) || !host.store().quota().evict(file.piecesRoot())) {
                return false;
            }
        }
        if (hadIt && host.store().ownBytes(files.root()) == 0) {
            LOG.info(
                    "{} is deleted here, since other machines mirror it",
                    files.weights().name());
        }
        return true;
    }

    void stop() {
        driver.stop();
    }
}
