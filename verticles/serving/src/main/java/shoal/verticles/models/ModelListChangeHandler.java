package shoal.verticles.models;

import java.io.IOException;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.ModelName;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ModelPreset;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.Pulls;
import shoal.core.models.SwarmModel;
import shoal.verticles.bus.ModelChangeRequest;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.progress.Progress;

/**
 * Carries out clients' requests to pull, copy and remove models. Each begins and ends with a survey, so it sees what others changed,
 * and they see its result. It blocks.
 */
record ModelListChangeHandler(
        ModelsContext host,
        DiskReportCollector disks,
        PullDriver pulls,
        DiskReconcilerDriver keeper,
        LayerPrefetcher deliveries) {
    private static final long FOLLOW_NANOS = 200_000_000;

    void carryOut(ModelChangeRequest order) throws IOException {
        if (!host.book().right().includes(ModelList.TO_CHANGE)) {
            throw new CommandException(
                    ErrorCode.NOT_ALLOWED,
                    "this machine was invited only to ask. Change the swarm's models on a member that computes.");
        }
        DiskSurvey survey = disks.survey();
        switch (order) {
            case ModelChangeRequest.Pull pull -> pull(pull, survey);
            case ModelChangeRequest.Delete delete -> delete(delete, survey);
            case ModelChangeRequest.Copy copy -> copy(copy, survey);
        }
        disks.survey();
    }

    private void pull(ModelChangeRequest.Pull order, DiskSurvey before) throws IOException {
        ModelsContext asking = host.withHubToken(order.hubToken());
        PullTarget name = named(PullTarget.of(order.name(), order.isLocal()), before);
        // A file of this machine may have changed since it was added.
        SwarmModel listed =
                PullTarget.meansFile(name.typed()) ? null : find(name.shown()).orElse(null);
        ModelEntry entry =
                listed == null ? null : host.list().find(listed.name()).orElse(null);
        if (listed != null
                && standing(listed.name(), before)
                        .map(now -> now.state() == DiskSurvey.State.READY)
                        .orElse(true)
                && (entry == null
                        || !new ModelUpdateCheck(asking, pulls.origins(), line -> tell(order, line))
                                .isOutdated(entry, name))) {
            if (entry != null) {
                confirm(entry, before, order);
            }
            deliver(listed.name(), before, order);
            return;
        }
        follow(name, entry, before, order);
    }

    /** The first model from an address is listed without its query. One with another query gets a name of its own. */
    private PullTarget named(PullTarget target, DiskSurvey survey) {
        var typed = new ModelName(target.typed());
        if (!ModelResolver.forClients(host.variables(), ResolveListener.SILENT).dependsOnQuery(target.typed())) {
            return target;
        }
        String name = find(typed.qualified())
                .map(SwarmModel::name)
                .orElse(pulls.nameOf(typed.qualified())
                        .orElse(
                                find(target.shown()).isEmpty()
                                                && survey.pullsOf(target.shown()).stream()
                                                        .allMatch(each ->
                                                                each.pull().failed())
                                        ? target.shown()
                                        : typed.qualified()));
        return new PullTarget(target.typed(), name, target.isLocal());
    }

    /** A new stamp makes a model of {@code up} stay, and wins over a removal on a machine that is out of reach. */
    private void confirm(ModelEntry entry, DiskSurvey survey, ModelChangeRequest.Pull order) throws IOException {
        if (entry.isCopy()) {
            tell(order, entry.name() + " is the swarm's copy of " + entry.source());
        }
        boolean isApart = !survey.machines().stream().allMatch(DiskSurvey.Seen::isOn);
        if ((entry.state() == ModelEntry.State.NAMED || isApart) && entry.files() != null && !entry.withheld()) {
            host.book().models().put(entry.pulledAt(host.book().models().stampFor(entry.name())));
        }
    }

    /** Begins the pull unless a member runs it, and tells its steps. @param entry of the model that has the name now */
    private void follow(PullTarget name, @Nullable ModelEntry entry, DiskSurvey before, ModelChangeRequest.Pull order) {
        boolean isComing = standing(name.shown(), before)
                .filter(now -> now.state() == DiskSurvey.State.PULLING)
                .isPresent();
        if (!isComing && entry != null && entry.isCopy()) {
            String trouble = standing(name.shown(), before)
                    .filter(now -> now.state() == DiskSurvey.State.INCOMPLETE)
                    .map(now -> ", and " + now.reason().replace(" Pull it again.", ""))
                    .orElse(".");
            throw new CommandException(
                    ErrorCode.MALFORMED,
                    entry.name() + " is a copy of " + entry.source() + trouble + " Pull the original.");
        }
        PullHandle own = isComing && !pulls.runningNames().contains(ModelName.plain(name.shown()))
                ? null
                : pulls.begin(name, host.withHubToken(order.hubToken()));
        var step = Progress.step(Pulls.BEGINNING);
        var stamps = new HashSet<Long>();
        before.pullsOf(name.shown()).forEach(each -> stamps.add(each.pull().stamp()));
        if (own != null) {
            stamps.add(own.note().stamp());
        }
        while (true) {
            boolean isHeard = order.progress().test(step);
            if (own != null) {
                own.followedBy(order, isHeard);
            }
            if (!isHeard && (own == null || isComing)) { // The request that has begun the pull also sees to the layers.
                return;
            }
            LockSupport.parkNanos(FOLLOW_NANOS);
            boolean isRunning = own != null && !own.end().isDone() && !own.isCancelled();
            if (own != null) {
                own.tellWarnings(line -> tell(order, line));
            }
            if (own != null && isRunning) {
                step = pulls.report(own)
                        .map(now -> new Progress(now.status(), now.completed(), now.total()))
                        .orElse(step);
                continue;
            }
            if (own != null && !own.end().getNow("").isEmpty()) {
                throw new CommandException(own.end().join());
            }
            DiskSurvey survey = disks.survey();
            survey.pullsOf(name.shown()).forEach(each -> stamps.add(each.pull().stamp()));
            DiskSurvey.Standing now = standing(name.shown(), survey)
                    .orElseThrow(() -> new CommandException("the pull of " + name.shown()
                            + (survey.list()
                                            .find(name.shown())
                                            .equals(before.list().find(name.shown()))
                                    ? " has failed on another member, which has told its own client why. Pull it again."
                                    : " has ended: the model was removed.")));
            switch (now.state()) {
                case READY -> {
                    requireResult(name, stamps, before, survey);
                    if (weights(before, name).isPresent()
                            && !weights(before, name).equals(weights(survey, name))) {
                        tell(order, "this replaces the model that was called " + name.shown());
                    }
                    deliver(name.shown(), survey, order);
                    return;
                }
                case PULLING -> step = new Progress(now.reason(), now.completed(), now.total());
                case INCOMPLETE, FAILED -> {
                    if (own != null || now.state() == DiskSurvey.State.FAILED) {
                        throw new CommandException(name.shown() + ": " + now.reason());
                    }
                    // What seemed to be coming was a check of old files, or a pull whose machine is off now.
                    follow(name, entry, survey, order);
                    return;
                }
            }
        }
    }

    /** A later change to its name ends a pull. The name then has a model, but not the one that was asked for. @param stamps of its pulls */
    private static void requireResult(PullTarget name, Set<Long> stamps, DiskSurvey before, DiskSurvey after) {
        ModelEntry now = after.list().find(name.shown()).orElseThrow();
        if (!stamps.isEmpty()
                && now.stamp() > Collections.max(stamps)
                && (now.isCopy() || weights(before, name).equals(weights(after, name)))) {
            throw new CommandException("the pull of " + name.shown()
                    + " has ended, since somebody changed that name meanwhile. Pull it again.");
        }
    }

    private static Optional<Hash256> weights(DiskSurvey survey, PullTarget name) {
        return survey.list().find(name.shown()).map(ModelEntry::files).map(ModelFiles::root);
    }

    private static void tell(ModelChangeRequest.Pull order, String line) {
        boolean _ = order.progress().test(Progress.note(line));
    }

    private void deliver(String name, DiskSurvey survey, ModelChangeRequest.Pull order) {
        deliveries.deliver(name, survey, step -> {
            boolean _ = order.progress().test(step); // The layers are sent without a client too.
        });
    }

    /** That of its pull while one runs, and else that of its files. */
    private Optional<DiskSurvey.Standing> standing(String name, DiskSurvey survey) {
        Optional<DiskSurvey.Standing> ofPull =
                survey.pullsOf(name).stream().findFirst().map(DiskSurvey::standing);
        return ofPull.filter(now -> now.state() == DiskSurvey.State.PULLING)
                .or(() -> survey.list().find(name).map(ModelEntry::files).map(survey::standing))
                .or(() -> ofPull);
    }

    private void delete(ModelChangeRequest.Delete order, DiskSurvey survey) throws IOException {
        ModelListRecord book = host.book().models();
        if (order.sourcesOnly()) {
            book.put(described(order.name()).withoutSources());
        } else {
            Optional<String> listed = find(order.name()).map(SwarmModel::name);
            String name = listed.orElse(ModelName.withoutSecrets(order.name()));
            List<DiskSurvey.Running> running = survey.pullsOf(name);
            if (listed.isEmpty() && running.isEmpty()) {
                throw unknown(name);
            }
            long stamp = running.stream().mapToLong(each -> each.pull().stamp()).reduce(book.stampFor(name), Math::max);
            book.put(ModelEntry.tombstone(name, stamp, ModelEntry.State.REMOVED));
        }
        keeper.tidy();
    }

    private void copy(ModelChangeRequest.Copy order, DiskSurvey survey) throws IOException {
        // Ollama's command adds the tag.
        String name = PullTarget.checked(order.name()).replaceFirst(":latest$", "");
        ModelEntry original = described(order.original());

        ModelListRecord book = host.book().models();
        try {
            ModelPreset preset = order.change().apply(original.preset());
            ModelFiles files =
                    new AdapterImport(host, name, Objects.requireNonNull(original.files()), order.overlays()).apply();
            if (!order.overlays().adapter().isEmpty() && !preset.chatTemplate().isEmpty()) {
                order.overlays()
                        .notes()
                        .accept("the copy has a TEMPLATE of its own, which comes before any of the adapter");
            }
            DisplacedModels.keep(
                    host, name, files.root(), disks::survey, order.overlays().notes());
            // A change under the model's own name counts as made before a running update, which then keeps it.
            boolean isUpdated = name.equals(original.name())
                    && survey.pullsOf(name).stream()
                            .anyMatch(
                                    each -> !each.pull().failed() && each.pull().stamp() > original.stamp() + 1);
            long stamp = isUpdated ? original.stamp() + 1 : book.stampFor(name);
            ModelEntry copy = ModelEntry.of(name, stamp, original.source(), preset, files);
            // A model that is changed under its own name stays that of its address.
            book.put(
                    name.equals(original.name()) && original.state() == ModelEntry.State.PULLED
                            ? copy.alsoNamed(original.preset().names())
                            : copy);
        } catch (IllegalArgumentException outOfBounds) {
            throw new CommandException(ErrorCode.MALFORMED, ModelsContext.reason(outOfBounds));
        }
    }

    private ModelEntry described(String name) {
        SwarmModel model = find(name).orElseThrow(() -> unknown(name));
        keeper.tidy();
        ModelEntry found = host.list()
                .find(model.name())
                .filter(entry -> entry.files() != null)
                .orElseThrow(() -> new CommandException(
                        ErrorCode.NOT_READY, "the owner's machine has not hashed " + name + " yet. Try again later."));
        if (found.withheld()) {
            throw new CommandException(
                    ErrorCode.NOT_ALLOWED,
                    "a private swarm keeps the system prompt and parameters of " + found.name()
                            + " on its owner's machine. Do this there.");
        }
        return found;
    }

    private Optional<SwarmModel> find(String name) {
        return new ModelName(name).among(host.book().models().all());
    }

    private static CommandException unknown(String name) {
        return new CommandException(
                ErrorCode.NOT_FOUND,
                "model '" + Bounds.abridge(name, 200) + "' not found; shoal list shows the swarm's models");
    }
}
