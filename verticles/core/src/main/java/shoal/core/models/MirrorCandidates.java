package shoal.core.models;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.member.ControlPlane;
import shoal.core.member.Member;

/** The members that may be mirrors, in the order that the roster alone gives them. The {@link CopyPlan} chooses among them. */
public final class MirrorCandidates {
    private final List<Member> all;
    private final NodeId owner;

    /** @param members in the roster's order */
    public MirrorCandidates(List<Member> members) {
        all = members.stream()
                .filter(member -> member.right() == Right.COORDINATE)
                .toList();
        owner = members.getFirst().id();
    }

    /** Such a swarm has a second mirror for each model. */
    boolean areMany() {
        return ControlPlane.leavesOut(all.size());
    }

    /** The owner has not offered its disk as a standby has, so it mirrors only what has no web address. */
    boolean isOwner(NodeId machine) {
        return machine.equals(owner);
    }

    /** Those that had room when they joined come first. The owner comes last, since most models are pulled there. */
    List<Member> inOrder() {
        return all.stream()
                .sorted(Comparator.comparing((Member member) -> !member.canStandBy())
                        .thenComparing(member -> isOwner(member.id())))
                .toList();
    }

    /** Machines that joined together mostly stand in one room, and are switched off together. So the second mirror is one of these. */
    List<Member> secondHalf() {
        List<Member> latecomers = ControlPlane.latecomers(all);
        var half = new ArrayList<>(latecomers);
        half.addAll(all.subList(all.size() / 2, all.size() - latecomers.size()).reversed());
        half.sort(Comparator.comparing(member -> !member.canStandBy()));
        return half;
    }

    /** The mirrors while all machines are on and have room.  */
    public Set<NodeId> firstChoice() {
        return Stream.of(all, areMany() ? ControlPlane.latecomers(all) : List.<Member>of())
                .flatMap(some -> some.stream().filter(Member::canStandBy).limit(1))
                .map(Member::id)
                .collect(Collectors.toSet());
    }
}
