package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.swarm.Bitfield;

/**
 * Who keeps which model, as a pure function of the members, their disks, who is on, and which models can be fetched again. Mirrors,
 * eviction, {@code leave}, {@code remove}, {@code status} and the page all ask it (docs/adr/0078).
 *
 * <p>Beside the machine that pulled it, a model has one mirror, and in a large swarm two. Only a copy on a machine that is on counts as a
 * reason to delete another.
 */
public final class CopyPlan {
    /** A mirror that is off for a night keeps its job, so that nobody copies its models each evening. */
    public static final Duration REPLACE_AFTER = Duration.ofHours(24);

    /** In a large swarm, each member that computes has the header of a model from the hub, and not all of them are asked for it. */
    private static final int MOST_WITNESSES = 8;

    private final ModelList list;
    private final Map<NodeId, MemberDisk> disks = new LinkedHashMap<>();
    private final Predicate<ModelFiles> canFetchAgain;
    private final long nowMillis;
    private final MirrorCandidates candidates;
    private final Set<NodeId> firstChoice;
    private final Map<Hash256, ModelFiles> models;
    private final Map<Hash256, List<MemberDisk>> mirrors = new HashMap<>();

    private final Map<NodeId, Set<Hash256>> duties = new HashMap<>();

    private final Set<NodeId> lostSources = new HashSet<>();

    /** What is left of each machine's room after the copies that are planned so far. */
    private final Map<NodeId, Long> room = new HashMap<>();

    /**
     * @param kept the files of the models that stay loaded, as the roster names them
     * @param members in the roster's order
     * @param canFetchAgain whether a model's weights can come from the web again. Its projector and its adapter never can
     */
    public CopyPlan(
            ModelList list,
            Set<String> kept,
            List<MemberDisk> members,
            Predicate<ModelFiles> canFetchAgain,
            long nowMillis) {
        this.list = list;
        this.canFetchAgain = canFetchAgain;
        this.nowMillis = nowMillis;
        members.forEach(disk -> disks.put(disk.id(), disk));
        candidates =
                new MirrorCandidates(members.stream().map(MemberDisk::member).toList());
        firstChoice = candidates.firstChoice();
        List<ModelEntry> entries = list.listed().stream()
                .filter(entry -> entry.state() == ModelEntry.State.PULLED || kept.contains(entry.file()))
                .toList();
        Set<Hash256> keptWeights = DiskKeeper.newest(entries.stream()
                        .filter(entry -> kept.contains(entry.file()))
                        .toList())
                .keySet();
        models = DiskKeeper.newest(entries);
        models.forEach((root, files) -> mirrors.put(root, chooseMirrors(files, keptWeights.contains(root))));
    }

    /** Whether the list knows a web address of the weights. Whoever deletes a last copy asks that address first. */
    public static boolean hasOrigin(ModelFiles files) {
        return !files.origins().isEmpty();
    }

    public List<MemberDisk> disks() {
        return List.copyOf(disks.values());
    }

    public DiskSurvey survey() {
        return new DiskSurvey(
                list, disks.values().stream().map(MemberDisk::seen).toList());
    }

    // ------------------------------------------------------------------------------------------------ mirrors

    /** The machines that are to have a whole copy of these weights. One that is off keeps its job for {@link #REPLACE_AFTER}. */
    public List<MemberDisk> mirrorsOf(Hash256 weights) {
        return mirrors.getOrDefault(weights, List.of());
    }

    /** The weights of the models that this machine is to mirror. */
    public Set<Hash256> dutiesOf(NodeId machine) {
        return Set.copyOf(duties.getOrDefault(machine, Set.of()));
    }

    /** Whether a model has a further mirror because this machine, which pulled it, was last heard to lack it. */
    public boolean isLostSource(NodeId machine) {
        return lostSources.contains(machine);
    }

    /** Whether this machine is the source or a mirror of any model. */
    boolean countsOn(MemberDisk disk) {
        return duties.containsKey(disk.id()) || models.values().stream().anyMatch(files -> isSource(disk, files));
    }

    /** The model with these weights, if the plan has it. */
    public Optional<ModelFiles> model(Hash256 weights) {
        return Optional.ofNullable(models.get(weights));
    }

    /** Whether other machines have taken this one's job: each mirror of the model is on, has all of it, and guards it. */
    public boolean isRelieved(NodeId machine, ModelFiles files) {
        List<MemberDisk> others = mirrorsOf(files.root()).stream()
                .filter(disk -> disk.member().right() != Right.FILES) // These copy on top of the standbys.
                .toList();
        return !dutiesOf(machine).contains(files.root())
                && !others.isEmpty()
                && others.stream().allMatch(disk -> disk.isOn() && disk.hasWhole(files));
    }

    private List<MemberDisk> chooseMirrors(ModelFiles files, boolean isKept) {
        boolean isOrphan = hasLostItsSource(files);
        if (isOrphan
                && !survey().isWhole(
                                weightsOf(files),
                                seen -> !isGone(Objects.requireNonNull(
                                        disks.get(seen.member().id()))))) {
            return List.of(); // There is nothing to copy, and the room is better left to other models.
        }
        if (isOrphan) {
            lostSources.addAll(files.keepers());
        }
        var chosen = new ArrayList<MemberDisk>();
        List<Member> inOrder = candidates.inOrder();
        // The second half goes first, or a first mirror that is lost would take the second's machine for its successor.
        if (candidates.areMany()) {
            best(candidates.secondHalf(), files, isKept, chosen).ifPresent(chosen::add);
        }
        int wanted = (candidates.areMany() ? 2 : 1) + (isOrphan ? 1 : 0);
        while (chosen.size() < wanted && best(inOrder, files, isKept, chosen).orElse(null) instanceof MemberDisk next) {
            chosen.add(next);
        }
        // A model that stays loaded is worth the eviction of other files.
        if (chosen.isEmpty() && isKept) {
            disks.values().stream()
                    .filter(disk -> firstChoice.contains(disk.id()) && disk.isOn() && !isSource(disk, files))
                    .forEach(chosen::add);
        }
        disks.values().stream()
                .filter(disk -> disk.member().right() == Right.FILES && (isKept || canServe(disk, files, false)))
                .forEach(chosen::add);
        for (MemberDisk disk : chosen) {
            room.put(disk.id(), roomOf(disk) - missingBytes(disk, files));
            duties.computeIfAbsent(disk.id(), _ -> new HashSet<>()).add(files.root());
        }
        return List.copyOf(chosen);
    }

    /** A machine that has the job keeps it, so that no copy moves without a cause. */
    private Optional<MemberDisk> best(List<Member> order, ModelFiles files, boolean isKept, List<MemberDisk> chosen) {
        return order.stream()
                .map(member -> Objects.requireNonNull(disks.get(member.id())))
                .filter(disk -> chosen.stream().noneMatch(other -> other == disk) && !isSource(disk, files))
                .filter(disk -> !(candidates.isOwner(disk.id()) && hasOrigin(files)))
                .sorted(Comparator.comparingInt(disk -> !disk.mirrors(files.root()) ? 2 : disk.hasWhole(files) ? 0 : 1))
                .filter(disk -> canServe(disk, files, isKept))
                .findFirst();
    }

    /** A new copy of a model that need not stay loaded leaves half of the room to what requests need. */
    private boolean canServe(MemberDisk disk, ModelFiles files, boolean isKept) {
        long missing = missingBytes(disk, files);
        return switch (disk.state()) {
            case ON ->
                missing == 0
                        || (isKept || disk.mirrors(files.root())
                                ? missing <= roomOf(disk)
                                : files.size() <= (roomOf(disk) + files.size() - missing) / 2);
            case UNHEARD -> disk.member().canStandBy() || disk.mirrors(files.root());
            case OFF ->
                !isGone(disk) && (disk.mirrors(files.root()) || missing == 0 && firstChoice.contains(disk.id()));
        };
    }

    private boolean isGone(MemberDisk disk) {
        return disk.state() == MemberDisk.State.OFF && nowMillis - disk.offSinceMillis() >= REPLACE_AFTER.toMillis();
    }

    /** The machine that pulled a model is no mirror of it, even after its user has deleted the file there. */
    private static boolean isSource(MemberDisk disk, ModelFiles files) {
        for (ModelFiles.Share share : files.shares()) {
            if (!share.machine().equals(disk.id())) {
                return false;
            }
        }
        return !files.shares().isEmpty();
    }

    /** A further mirror then takes the source's place, unless the web does. A source that is hashing its file has not lost it. */
    private boolean hasLostItsSource(ModelFiles files) {
        return disks.values().stream()
                        .filter(disk -> isSource(disk, files))
                        .allMatch(disk -> isGone(disk)
                                || disk.report()
                                        .of(files.root())
                                        .filter(held -> !held.pieces().isFull() && held.owedBytes() == 0)
                                        .isPresent())
                && !canFetchAgain.test(files);
    }

    private long roomOf(MemberDisk disk) {
        return room.getOrDefault(disk.id(), disk.report().roomBytes());
    }

    private static long missingBytes(MemberDisk disk, ModelFiles files) {
        return files.all().stream()
                .mapToLong(file -> disk.report()
                        .of(file.piecesRoot())
                        .map(DiskReport.Held::pieces)
                        .map(pieces -> Math.ceilDiv(file.size() * (pieces.size() - pieces.count()), pieces.size()))
                        .orElse(file.size()))
                .sum();
    }

    // ------------------------------------------------------------------------------------------------- losses

    /**
     * The members that a model cannot do without: those without which the machines that are on would lack a part of it, and, while these
     * lack one already, those that are off and have such a part.
     */
    public List<Member> lostWith(ModelFiles model) {
        List<Member> whole = neededFor(model);
        List<Member> weights = model.all().size() == 1 ? whole : neededFor(weightsOf(model));
        return disks.values().stream()
                .map(MemberDisk::member)
                .filter(member -> whole.contains(member) || weights.contains(member))
                .toList();
    }

    private List<Member> neededFor(ModelFiles files) {
        DiskSurvey survey = survey();
        Predicate<DiskSurvey.Seen> lives =
                seen -> disks.get(seen.member().id()) instanceof MemberDisk disk && counts(disk, files);
        if (disks.values().stream()
                                .filter(disk -> counts(disk, files) && disk.hasWhole(files))
                                .count()
                        > 1
                || !survey.isWhole(files, _ -> true)) {
            return List.of();
        }
        boolean isAtHand = survey.isWhole(files, DiskSurvey.Seen::isOn);
        return disks.values().stream()
                .filter(disk -> {
                    Predicate<DiskSurvey.Seen> isOther =
                            seen -> !seen.member().id().equals(disk.id());
                    return isAtHand
                            ? disk.isOn() && mayHavePart(disk, files) && !survey.isWhole(files, isOther.and(lives))
                            : !survey.isWhole(files, isOther)
                                    || !disk.isOn()
                                            && files.all().stream()
                                                    .anyMatch(file -> hasLastLivingPiece(disk, file.piecesRoot()));
                })
                .map(MemberDisk::member)
                .toList();
    }

    private static boolean mayHavePart(MemberDisk disk, ModelFiles files) {
        return files.all().stream()
                .anyMatch(file -> disk.report()
                        .of(file.piecesRoot())
                        .map(held -> !held.pieces().isEmpty())
                        .orElseGet(() -> isSource(disk, files)));
    }

    /** A copy that may be about to go saves no other machine. */
    private static boolean counts(MemberDisk disk, ModelFiles files) {
        return disk.isOn() && files.all().stream().noneMatch(file -> disk.isDeleting(file.piecesRoot()));
    }

    /** A model that has lost its projector or its adapter is still worth keeping. */
    public static ModelFiles weightsOf(ModelFiles files) {
        return new ModelFiles(files.weights(), null, files.facts(), files.origins(), files.shares());
    }

    /**
     * The model of which a machine would delete the last living piece with this file, and which cannot be fetched again; empty if the file
     * may go. That holds only if the machines that count as on have replied after this one began to tell of its {@link DiskIntent#deleting}.
     */
    public Optional<ModelEntry> lostByDeleting(NodeId machine, Hash256 file) {
        return entriesWith(list, file)
                .filter(_ -> !(disks.get(machine) instanceof MemberDisk disk) || hasLastLivingPiece(disk, file))
                .filter(entry -> !(entry.files() instanceof ModelFiles files
                        && files.root().equals(file)
                        && canFetchAgain.test(files)))
                .findFirst();
    }

    /** The machines to ask before one deletes this file: those that are not off, and have had most of it. */
    public List<NodeId> witnesses(NodeId machine, Hash256 file) {
        return disks.values().stream()
                .filter(disk ->
                        disk.state() != MemberDisk.State.OFF && !disk.id().equals(machine))
                .sorted(Comparator.comparingDouble(disk -> disk.report()
                        .of(file)
                        .map(held ->
                                -(double) held.pieces().count() / held.pieces().size())
                        .orElse(0.0)))
                .limit(MOST_WITNESSES)
                .map(MemberDisk::id)
                .toList();
    }

    /** The listed models that have this file. */
    public static Stream<ModelEntry> entriesWith(ModelList list, Hash256 file) {
        return list.listed().stream()
                .filter(entry -> entry.files() instanceof ModelFiles files
                        && files.all().stream()
                                .anyMatch(each -> each.piecesRoot().equals(file)));
    }

    /** A machine that has not told of the file may have any piece of it. */
    private boolean hasLastLivingPiece(MemberDisk disk, Hash256 file) {
        List<DiskReport> others = disks.values().stream()
                .filter(other -> other.isOn() && !other.id().equals(disk.id()) && !other.isDeleting(file))
                .map(MemberDisk::report)
                .toList();
        if (DiskReport.cover(others, file)) {
            return false;
        }
        if (!(disk.report().of(file).orElse(null) instanceof DiskReport.Held own)) {
            return disk.isOn();
        }
        return !others.stream()
                .flatMap(report -> report.of(file).stream())
                .map(DiskReport.Held::pieces)
                .filter(pieces -> pieces.size() == own.pieces().size())
                .reduce(own.pieces(), Bitfield::minus)
                .isEmpty();
    }
}
