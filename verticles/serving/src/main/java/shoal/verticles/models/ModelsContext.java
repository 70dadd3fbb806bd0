package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.function.Predicate;
import shoal.codec.base.Bounds;
import shoal.core.models.CopyPlan;
import shoal.core.models.MemberDisk;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Variable;
import shoal.verticles.disk.MissingDisk;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.store.ModelFileStore;

/** The services of a machine that this package's classes use. */
record ModelsContext(
        LocalSwarmRecords book, CommandBus bus, ModelFileStore store, LocalModelFiles disk, Environment environment) {
    Map<String, String> variables() {
        return environment.variables();
    }

    /** For the work of one order. The token is written nowhere. */
    ModelsContext withHubToken(String token) {
        var given = new HashMap<>(variables());
        given.put(Variable.HF_TOKEN.name(), token);
        return token.isEmpty() ? this : new ModelsContext(book, bus, store, disk, environment.withVariables(given));
    }

    ModelList list() {
        return book.models().list();
    }

    /** The files of the models that stay loaded. */
    Set<String> kept() {
        return Set.copyOf(book.roster().charter().models());
    }

    CopyPlan plan(List<MemberDisk> disks) {
        return plan(disks, CopyPlan::hasOrigin);
    }

    CopyPlan plan(List<MemberDisk> disks, Predicate<ModelFiles> canFetchAgain) {
        return new CopyPlan(list(), kept(), disks, canFetchAgain, book.clock().millis());
    }

    /** Such a thread is never interrupted, since that would close the store's files. It looks at a flag between its steps. */
    static void startThread(String name, Runnable work) {
        Thread.ofPlatform().daemon().name(name).start(() -> {
            try {
                work.run();
            } catch (CancellationException ended) { // The machine has ended, and its next start goes on with the work.
            }
        });
    }

    static String reason(Throwable failure) {
        String reason = switch (failure) {
            case IOException _ when MissingDisk.behind(failure) instanceof String why -> why;
            case NoSuchFileException missing -> missing.getFile() + " does not exist. Check the path.";
            case AccessDeniedException denied ->
                "this machine's user may not use " + denied.getFile() + ". Check its permissions.";
            default -> Objects.requireNonNullElse(failure.getMessage(), failure.toString());
        };
        return Bounds.abridge(reason, 2_000);
    }
}
