package shoal.core.models;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.CopyWorld.Bug;
import shoal.core.models.MirrorController.Effect;
import shoal.core.models.MirrorController.Input;
import shoal.core.swarm.Bitfield;
import shoal.testkit.sim.SimMachine;

/** One machine of a {@link CopyWorld}: a disk with a limit, the real {@link MirrorController}, and evictions that ask the real {@link CopyPlan}. */
final class SimCopyMachine {
    private static final Duration PATIENCE = Duration.ofSeconds(3);
    private static final Duration RETRY = Duration.ofMinutes(20);

    final Member member;
    final long limitBytes;

    /** What Shoal has written, the file used longest ago first. */
    final Map<Hash256, Bitfield> written = new LinkedHashMap<>();

    /** The files of its user, which take nothing of the limit. */
    final Set<Hash256> usersOwn = new HashSet<>();

    Set<Hash256> mirrored = Set.of();
    Set<Hash256> duties = Set.of();
    boolean isOn;
    boolean isDead;

    /** Machines of different sides do not reach each other. */
    int side;

    private final CopyWorld world;
    private final List<Hash256> deleting = new ArrayList<>();
    private final Set<Hash256> copying = new HashSet<>();
    private final Map<NodeId, DiskMessage> told = new HashMap<>();
    private final Set<NodeId> toldSinceOff = new HashSet<>();
    private final Map<NodeId, Long> offSince = new HashMap<>();
    private SimMachine<Input, Effect> controller;
    private int boot;
    private boolean knowsAll;
    private boolean isReminded;

    SimCopyMachine(CopyWorld world, Member member, long limitBytes) {
        this.world = world;
        this.member = member;
        this.limitBytes = limitBytes;
    }

    NodeId id() {
        return member.id();
    }

    void start() {
        isOn = true;
        knowsAll = false;
        controller = world.simulation.drive(new MirrorController(id(), mirrored), new Input.Tick(), this::carryOut);
        connect();
    }

    void connect() {
        world.machines.stream()
                .filter(other -> other.keepsSurvey() || keepsSurvey())
                .forEach(other -> exchange(other, _ -> {}));
        controller.feed(new Input.Stirred());
    }

    void stop() {
        isOn = false;
        boot++;
        controller.stop();
        duties = Set.of();
        deleting.clear();
        copying.clear();
        toldSinceOff.clear();
    }

    void peerLost() {
        if (isOn) {
            toldSinceOff.removeIf(other -> !reaches(world.machine(other)));
            controller.feed(new Input.Stirred());
        }
    }

    boolean isDeleting(Hash256 root) {
        return deleting.contains(root);
    }

    boolean reaches(SimCopyMachine other) {
        return isOn && other.isOn && side == other.side;
    }

    Bitfield pieces(Hash256 root) {
        return usersOwn.contains(root)
                ? Bitfield.all(Disks.PIECES)
                : written.getOrDefault(root, Bitfield.none(Disks.PIECES));
    }

    long room() {
        return limitBytes
                - written.entrySet().stream()
                        .mapToLong(file -> bytes(file.getKey(), file.getValue()))
                        .sum();
    }

    private long bytes(Hash256 root, Bitfield pieces) {
        return world.files(root).size() * pieces.count() / Disks.PIECES;
    }

    /** Within this start of the process. */
    private void after(Duration delay, Runnable action) {
        int now = boot;
        world.simulation.after(delay, () -> {
            if (isOn && boot == now) {
                action.run();
            }
        });
    }

    // ------------------------------------------------------------------------------------------------ reports

    private DiskMessage message() {
        var report = new DiskReport(
                room(),
                0,
                world.roots().stream()
                        .map(root -> Disks.held(root, pieces(root)))
                        .toList(),
                List.of());
        return new DiskMessage(
                report,
                new DiskIntent(mirrored, world.bug == Bug.DELETES_UNANNOUNCED ? Set.of() : Set.copyOf(deleting)),
                null);
    }

    private SimCopyMachine keeper() {
        return world.machines.size() <= 5
                ? this
                : world.machines.stream()
                        .filter(other -> reaches(other) && other.member.right() == Right.COORDINATE)
                        .findFirst()
                        .orElse(this);
    }

    private boolean keepsSurvey() {
        return isOn && keeper() == this;
    }

    /** Each way takes its own time, so reports overtake each other. */
    private void exchange(SimCopyMachine other, Consumer<DiskMessage> replied) {
        if (other == this || !reaches(other)) {
            return;
        }
        DiskMessage question = message();
        int asker = boot;
        other.after(world.delay(), () -> {
            other.hear(this, question);
            DiskMessage answer = other.message();
            after(world.delay(), () -> {
                if (boot == asker) {
                    hear(other, answer);
                    replied.accept(answer);
                }
            });
        });
    }

    private void hear(SimCopyMachine from, DiskMessage message) {
        DiskMessage before = told.put(from.id(), message.lasting());
        offSince.remove(from.id());
        if (toldSinceOff.add(from.id()) | (before == null || message.isNewsAfter(before))) {
            stir();
        }
    }

    private void stir() {
        if (knowsAll || !mirrored.isEmpty() || member.right() == Right.FILES) {
            controller.feed(new Input.Stirred());
        }
    }

    /** The disk or the list has changed. */
    void spread() {
        world.machines.stream().filter(SimCopyMachine::keepsSurvey).forEach(other -> exchange(other, _ -> {}));
        stir();
    }

    private List<MemberDisk> known() {
        return world.machines.stream().map(this::known).toList();
    }

    private MemberDisk known(SimCopyMachine other) {
        DiskMessage last = other == this ? message() : told.getOrDefault(other.id(), DiskMessage.NONE);
        if (!reaches(other)) {
            long since = offSince.computeIfAbsent(other.id(), _ -> world.nowMillis());
            return world.bug == Bug.COUNTS_THE_DEAD
                    ? last.of(other.member, MemberDisk.State.ON, 0)
                    : last.of(
                            other.member,
                            MemberDisk.State.OFF,
                            world.bug == Bug.NEVER_REPLACES ? world.nowMillis() : since);
        }
        offSince.remove(other.id());
        return last.of(
                other.member,
                other == this || toldSinceOff.contains(other.id()) ? MemberDisk.State.ON : MemberDisk.State.UNHEARD,
                0);
    }

    /** The keeper's survey, with this machine's own disk as it is now. */
    CopyPlan shared() {
        SimCopyMachine keeper = keeper();
        keeper.hearQuietly(this);
        return world.plan(keeper.known());
    }

    private void hearQuietly(SimCopyMachine asker) {
        if (asker != this) {
            hear(asker, asker.message());
        }
    }

    /** What {@code status}, {@code leave} and {@code remove} go by. */
    CopyPlan surveyed() {
        world.machines.stream().filter(this::reaches).forEach(this::hearQuietly);
        return world.plan(known());
    }

    // ------------------------------------------------------------------------------------------------ mirrors

    private void carryOut(Effect effect) {
        world.count(effect.getClass().getSimpleName());
        switch (effect) {
            case Effect.Plan() -> {
                knowsAll = keepsSurvey();
                CopyPlan plan = knowsAll || isReminded || !mirrored.isEmpty() || member.right() == Right.FILES
                        ? shared()
                        : null;
                isReminded = false;
                after(
                        world.delay(),
                        () -> controller.feed(new Input.Planned(
                                plan, knowsAll ? MirrorController.Part.KEEPER : MirrorController.Part.MEMBER)));
            }
            case Effect.Mirror(Set<Hash256> due, Set<Hash256> all) -> {
                duties = due;
                mirrored = all;
                due.stream().sorted().filter(copying::add).forEach(this::copy);
                spread();
            }
            case Effect.Drop(ModelFiles files, List<FileEntry> _) ->
                evict(files.root(), isGone -> controller.feed(new Input.Dropped(files.root(), isGone)));
            case Effect.Remind(NodeId machine) -> {
                SimCopyMachine other = world.machine(machine);
                exchange(other, _ -> {});
                if (reaches(other)) {
                    other.after(world.delay(), () -> {
                        other.isReminded = true;
                        other.controller.feed(new Input.Stirred());
                    });
                }
            }
        }
    }

    /** Piece by piece, so that faults meet it on its way. */
    private void copy(Hash256 root) {
        Bitfield missing = Bitfield.all(Disks.PIECES).minus(pieces(root));
        if (!duties.contains(root) || missing.isEmpty()) {
            copying.remove(root);
            spread();
        } else {
            boolean hasCome = bytes(root, missing) <= room() && fetch(root, missing.nextSet(0));
            after(hasCome ? Duration.ofSeconds(20) : RETRY, () -> copy(root));
        }
    }

    private boolean fetch(Hash256 root, int piece) {
        boolean isAtHand = world.canFetchAgain(world.files(root))
                || world.machines.stream()
                        .anyMatch(other -> reaches(other) && other.pieces(root).get(piece));
        if (isAtHand) {
            written.put(root, pieces(root).with(piece));
        }
        return isAtHand;
    }

    // ----------------------------------------------------------------------------------------------- requests

    /** Fetches a model's layers for a request, evicts for them what it may, and else declines. */
    void load(Hash256 root, Bitfield layers, Set<Hash256> spared) {
        Bitfield missing = layers.minus(pieces(root));
        if (bytes(root, missing) <= room()) {
            missing.toBitSet().stream().forEach(piece -> fetch(root, piece));
            spread();
            return;
        }
        Hash256 victim = written.keySet().stream()
                .filter(other -> !other.equals(root) && !spared.contains(other) && !copying.contains(other))
                .findFirst()
                .orElse(null);
        if (victim == null) {
            world.count("declined");
            return;
        }
        evict(victim, isGone -> {
            world.count(isGone ? "evicted" : "spared");
            if (!isGone) {
                spared.add(victim);
            }
            load(root, layers, spared);
        });
    }

    private void evict(Hash256 root, Consumer<Boolean> then) {
        deleting.add(root);
        List<NodeId> witnesses = shared().witnesses(id(), root);
        var replies = new HashMap<NodeId, DiskMessage>();
        witnesses.forEach(other -> exchange(world.machine(other), reply -> replies.put(other, reply)));
        after(PATIENCE, () -> {
            replies.put(id(), message());
            List<MemberDisk> confirmed = known().stream()
                    .map(disk -> replies.get(disk.id()) instanceof DiskMessage reply
                            ? reply.of(disk.member(), MemberDisk.State.ON, 0)
                            : disk.isOn() && world.bug != Bug.COUNTS_THE_DEAD
                                    ? DiskMessage.NONE.of(disk.member(), MemberDisk.State.UNHEARD, 0)
                                    : disk)
                    .toList();
            boolean goes = !copying.contains(root)
                    && (world.bug == Bug.EVICTS_UNASKED
                            || world.plan(confirmed).lostByDeleting(id(), root).isEmpty());
            if (goes && written.remove(root) instanceof Bitfield gone) {
                world.deleted(this, root, gone);
                spread();
                if (duties.contains(root) && copying.add(root)) {
                    after(RETRY, () -> copy(root));
                }
            }
            deleting.remove(root);
            then.accept(goes);
        });
    }

    @Override
    public String toString() {
        return member.name() + " " + member.right() + (isDead ? " dead" : isOn ? "" : " off") + ", room " + room()
                + ": "
                + world.roots().stream()
                        .map(root -> pieces(root).picture()
                                + (usersOwn.contains(root) ? " own" : "")
                                + (duties.contains(root) ? " duty" : mirrored.contains(root) ? " surplus" : ""))
                        .toList();
    }
}
