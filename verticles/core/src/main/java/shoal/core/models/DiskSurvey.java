package shoal.core.models;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.ModelName;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.swarm.Bitfield;

/** What the members have said of their disks, in the roster's order, and what follows from it. */
public record DiskSurvey(ModelList list, List<Seen> machines) {
    public static final String LOST =
            "its files were changed, moved or deleted, or their machine has left the swarm. Pull it again.";

    public record Seen(Member member, boolean isOn, DiskReport report) {
        /** How much of these files it has. It is rounded down, so only a whole copy has 100. */
        public int percentOf(ModelFiles files) {
            long held = files.all().stream()
                    .mapToLong(file -> report.of(file.piecesRoot())
                            .map(each -> file.size()
                                    * each.pieces().count()
                                    / each.pieces().size())
                            .orElse(0L))
                    .sum();
            return (int) (100 * held / Math.max(1, files.size()));
        }
    }

    public record Running(Seen machine, DiskReport.Pull pull) {}

    public enum State {
        READY,
        PULLING,
        INCOMPLETE,
        FAILED
    }

    /** @param missing the names of machines that are off */
    public record Standing(State state, String reason, long completed, long total, List<String> missing) {}

    /**
     * Puts the members' replies in place of their latest reports. A report that was already under way can arrive after a reply, and
     * would hide a pull that has just begun.
     */
    public DiskSurvey withReplies(Map<NodeId, DiskReport> replies) {
        return new DiskSurvey(
                list,
                machines.stream()
                        .map(seen ->
                                new Seen(seen.member, seen.isOn, replies.getOrDefault(seen.member.id(), seen.report)))
                        .toList());
    }

    /** The pulls that the list has not overtaken. Of several with one name, the first is the one to follow. */
    public List<Running> pulls() {
        return machines.stream()
                .filter(seen -> seen.member.right().includes(ModelList.TO_CHANGE))
                .flatMap(seen -> seen.report.pulls().stream()
                        .filter(pull -> !pull.isOver(list))
                        .map(pull -> new Running(seen, pull)))
                .sorted(Comparator.comparing((Running each) -> each.pull.failed())
                        .thenComparing(each -> !each.machine.isOn)
                        .thenComparingLong(each -> each.pull.failed() ? -each.pull.stamp() : each.pull.stamp()))
                .toList();
    }

    public List<Running> pullsOf(String name) {
        return pulls().stream()
                .filter(each -> ModelName.areSame(each.pull.name(), name))
                .toList();
    }

    public static Standing standing(Running running) {
        DiskReport.Pull pull = running.pull;
        String machine = running.machine.member.name();
        return pull.failed() || running.machine.isOn
                ? new Standing(
                        pull.failed() ? State.FAILED : State.PULLING,
                        pull.status(),
                        pull.completed(),
                        pull.total(),
                        List.of())
                : new Standing(
                        State.INCOMPLETE,
                        machine + " was pulling it, and is off. Start it, or pull the model again.",
                        pull.completed(),
                        pull.total(),
                        List.of(machine));
    }

    public Standing standing(ModelFiles files) {
        long size = files.size();
        List<DiskReport> on =
                machines.stream().filter(Seen::isOn).map(Seen::report).toList();
        long owed = on.stream()
                .flatMap(report -> report.of(files.root()).stream())
                .mapToLong(DiskReport.Held::owedBytes)
                .sum();
        if (owed == 0 && files.all().stream().allMatch(file -> DiskReport.cover(on, file.piecesRoot()))) {
            return new Standing(State.READY, "", size, size, List.of());
        }
        List<String> missing = machines.stream()
                .filter(seen -> !seen.isOn
                        && (files.keepers().contains(seen.member.id())
                                || files.all().stream()
                                        .anyMatch(file -> DiskReport.cover(List.of(seen.report), file.piecesRoot()))))
                .map(seen -> seen.member.name())
                .toList();
        if (!missing.isEmpty()) {
            return new Standing(
                    State.INCOMPLETE,
                    "it needs " + String.join(" and ", missing)
                            + (missing.size() == 1 ? ", which is off. Start it" : ", which are off. Start them")
                            + ", or pull the model again.",
                    0,
                    size,
                    missing);
        }
        String lost = LOST;
        for (Seen seen : machines) {
            if (seen.isOn
                    && seen.report.of(files.root()).orElse(null) instanceof DiskReport.Held held
                    && !held.trouble().isEmpty()) {
                if (held.owedBytes() == 0) {
                    lost = "its files were changed, moved or deleted, or their disk is unplugged: on "
                            + seen.member.name() + ", " + held.trouble() + ". Pull it again.";
                } else if (hasHashTree(files)) {
                    return new Standing(
                            State.FAILED,
                            seen.member.name() + " cannot get its share: " + held.trouble(),
                            0,
                            size,
                            List.of());
                }
            }
        }
        return owed > 0 && hasHashTree(files)
                ? new Standing(State.PULLING, whySharesTakeTime(files), Math.max(0, size - owed), size, List.of())
                : new Standing(State.INCOMPLETE, lost, 0, size, List.of());
    }

    private Stream<DiskReport.Held> heldNow(Hash256 root) {
        return machines.stream().filter(Seen::isOn).flatMap(seen -> seen.report.of(root).stream());
    }

    /** The tree comes with any part of the weights. Without it no piece from the hub could be checked. */
    private boolean hasHashTree(ModelFiles files) {
        return heldNow(files.root())
                .anyMatch(held -> held.pieces().size() > 1
                        || held.pieces().isFull()
                        || held.bytes() + held.linkedBytes() > 0
                        || files.origins().isEmpty());
    }

    /**
     * A projector is left out, since a model loads without it.
     *
     * @param unused the pieces of the weights that no layer reads, as far as they are known
     * @param hubTrouble is asked only if it decides: why the hub cannot give the weights, or an empty text
     */
    public Supply supply(ModelFiles files, Bitfield unused, Supplier<String> hubTrouble) {
        List<DiskReport> on = Stream.concat(
                        machines.stream().filter(Seen::isOn).map(Seen::report),
                        Stream.of(new DiskReport(
                                0, 0, List.of(new DiskReport.Held(files.root(), unused, 0, 0, 0, 0, "")), List.of())))
                .toList();
        boolean hasOverlays = files.overlays().all().stream().allMatch(file -> DiskReport.cover(on, file.piecesRoot()));
        // A machine that has not told of its disk may have anything.
        if (hasOverlays && DiskReport.cover(on, files.root()) || on.contains(DiskReport.NONE)) {
            return Supply.AT_HAND;
        }
        if (heldNow(files.root())
                .anyMatch(held -> held.owedBytes() > 0
                        && (files.origins().isEmpty()
                                || held.bytes() + held.linkedBytes()
                                        >= files.weights().size()))) {
            return new Supply(Supply.Kind.CHECKING, "its file is being checked");
        }
        Standing now = standing(files);
        Supply.Kind kind = now.missing.isEmpty() ? Supply.Kind.LOST : Supply.Kind.AWAY;
        if (!hasOverlays || !hasHashTree(files) || files.webSeed() == null && now.state != State.PULLING) {
            return new Supply(kind, now.state == State.PULLING ? LOST : now.reason);
        }
        String trouble = hubTrouble.get();
        return trouble.isEmpty()
                ? new Supply(Supply.Kind.COMING, "its layers come from the hub")
                : new Supply(
                        kind,
                        (now.state == State.PULLING ? "its machines lack a part of it." : now.reason)
                                + " The hub cannot help: " + trouble);
    }

    /** Whether these members have all of the files among them, on or off. One that has never told is taken to have the model that it keeps. */
    public boolean isWhole(ModelFiles files, Predicate<Seen> among) {
        List<Seen> chosen = machines.stream().filter(among).toList();
        List<DiskReport> reports = chosen.stream().map(Seen::report).toList();
        return files.all().stream().allMatch(file -> DiskReport.cover(reports, file.piecesRoot()))
                || chosen.stream()
                        .anyMatch(seen -> seen.report.of(files.root()).isEmpty()
                                && files.keepers().equals(List.of(seen.member.id())));
    }

    private String whySharesTakeTime(ModelFiles files) {
        return machines.stream()
                .filter(Seen::isOn)
                .flatMap(seen -> seen.report.waits().stream()
                        .filter(wait -> wait.root().equals(files.root()))
                        .map(wait -> seen.member.name() + ": " + wait.line()))
                .findFirst()
                .orElse("pulling the machines' shares");
    }

    /** The machines that can be given a share. */
    public List<Seen> computing() {
        return machines.stream()
                .filter(seen ->
                        seen.isOn && seen.member.right().includes(Right.COMPUTE) && seen.report.memoryBytes() > 0)
                .toList();
    }

    /** The layers that each machine is limited to whose disk cannot hold the whole model. */
    public Map<NodeId, List<LayerRange>> limits(ModelFiles files) {
        return machines.stream()
                .filter(seen -> seen.report.roomBytes()
                                + seen.report
                                        .of(files.root())
                                        .map(held -> held.bytes() + held.linkedBytes())
                                        .orElse(0L)
                        < files.weights().size())
                .map(seen -> seen.member.id())
                .collect(Collectors.toMap(id -> id, files::shareOf));
    }
}
