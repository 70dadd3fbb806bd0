package shoal.core.member;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;

/**
 * What people call a swarm's machines. Messages are written with ids, which every cluster has, and get the names where they are shown.
 *
 * @param computing the members that may be given layers, in the roster's order
 */
public record MachineNames(Map<String, String> byShortId, List<NodeId> computing) {
    public static final MachineNames NONE = new MachineNames(Map.of(), List.of());
    private static final Pattern MENTION =
            Pattern.compile("(?:\\b(?:node|coordinator|rendezvous) )?(?<![\\w/.-])([0-9a-f]{8})(?![\\w/-])");

    public static MachineNames of(Roster roster) {
        return of(roster.members());
    }

    public static MachineNames of(List<Member> members) {
        return new MachineNames(
                members.stream()
                        .collect(Collectors.toMap(each -> each.id().toShortHex(), Member::name, (first, _) -> first)),
                members.stream()
                        .filter(each -> each.right().includes(Right.COMPUTE))
                        .map(Member::id)
                        .toList());
    }

    public String of(NodeId machine) {
        return byShortId.getOrDefault(machine.toShortHex(), machine.toShortHex());
    }

    /** Puts names in the place of {@code node 140fc96e} and the like. */
    public String spell(String message) {
        return MENTION.matcher(message)
                .replaceAll(found -> Matcher.quoteReplacement(byShortId.getOrDefault(found.group(1), found.group())));
    }

    /**
     * What a person can do when the machines that work cannot hold a model; empty for a cluster without invitations.
     *
     * @param present the machines that answer
     * @param paused those among them that take no work
     */
    public String remedy(Set<NodeId> present, Set<NodeId> paused) {
        var ways = new ArrayList<String>();
        list(computing.stream().filter(each -> !present.contains(each))).ifPresent(off -> ways.add("switch on " + off));
        list(computing.stream().filter(paused::contains))
                .ifPresent(resting -> ways.add("run shoal resume on " + resting));
        ways.add("let another machine join (shoal invite)");
        String all = String.join(", or ", ways) + ".";
        return computing.isEmpty() ? "" : Character.toUpperCase(all.charAt(0)) + all.substring(1);
    }

    private Optional<String> list(Stream<NodeId> machines) {
        return machines.map(this::of).reduce((some, next) -> some + " or " + next);
    }
}
