package shoal.verticles.coordinator.groups;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.stream.IntStream;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;
import shoal.codec.group.GroupFigures;
import shoal.codec.group.GroupMessage.Standing;
import shoal.codec.group.RowShares;
import shoal.core.serving.Pipeline;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.bus.StatusMessage.GroupMember.Part;
import shoal.verticles.order.ModelStatus;

/** Joins what the members of each group have reported into one account of it. */
public final class TensorParallelStatus {
    private static final Standing SILENT = new Standing("it does not answer", 0);

    private TensorParallelStatus() {}

    /** In the order of the stages. A group of an earlier pipeline is left out. */
    public static List<StatusMessage.GroupState> of(List<TensorParallelController.Formed> formed, Pipeline through) {
        return through.entries().stream()
                .flatMap(stage -> formed.stream()
                        .filter(each -> each.group().leader().equals(stage.node())
                                && each.group().layers().equals(stage.layers())))
                .map(TensorParallelStatus::of)
                .toList();
    }

    public static StatusMessage.GroupState of(TensorParallelController.Formed formed) {
        Assignment group = formed.group();
        int size = group.members().size();
        Standing leader = formed.standings().getOrDefault(group.leader(), SILENT);
        GroupFigures told = leader.figures();
        GroupFigures figures = told != null && told.shares().size() == size ? told : alone(size);
        var members = new ArrayList<StatusMessage.GroupMember>();
        for (int rank = 0; rank < size; rank++) {
            NodeId node = group.members().get(rank).id();
            Standing own = formed.standings().getOrDefault(node, SILENT);
            int share = figures.shares().get(rank);
            String trouble = rank == 0 ? "" : own.trouble().isEmpty() ? leader.troubleWith(rank) : own.trouble();
            members.add(new StatusMessage.GroupMember(
                    node,
                    rank == 0 ? Part.LEADING : part(trouble, share),
                    (double) share / RowShares.WHOLE,
                    figures.tokens().get(rank),
                    own.tokens(),
                    trouble));
        }
        return new StatusMessage.GroupState(
                group.layers(),
                members,
                figures.tokenNanos(),
                figures.exchangeNanos(),
                figures.exchanges(),
                figures.gainPercent() / 100.0);
    }

    private static Part part(String trouble, int share) {
        if (trouble.isEmpty()) {
            return share > 0 ? Part.HELPING : Part.WAITING;
        }
        return Standing.isFetching(trouble) ? Part.FETCHING : Part.UNLINKED;
    }

    private static GroupFigures alone(int size) {
        return new GroupFigures(
                IntStream.range(0, size)
                        .mapToObj(rank -> rank == 0 ? RowShares.WHOLE : 0)
                        .toList(),
                Collections.nCopies(size, 0L),
                0,
                0,
                0,
                0);
    }

    /**
     * How the helpers' counts rose during a generation.
     *
     * @param rounds two before it and two after it; a group that is not in all of them is left out
     */
    public static List<ProofMessage.ProvenHelp> during(
            List<List<TensorParallelController.Formed>> rounds, Pipeline through) {
        var helpers = new ArrayList<ProofMessage.ProvenHelp>();
        for (TensorParallelController.Formed last : rounds.getLast()) {
            List<StatusMessage.GroupState> states = rounds.stream()
                    .flatMap(round ->
                            of(
                                    round.stream()
                                            .filter(each -> each.group().equals(last.group()))
                                            .toList(),
                                    through)
                                    .stream())
                    .toList();
            for (int rank = 1;
                    states.size() == rounds.size()
                            && rank < last.group().members().size();
                    rank++) {
                int helper = rank;
                List<StatusMessage.GroupMember> seen = states.stream()
                        .map(state -> state.members().get(helper))
                        .toList();
                helpers.add(new ProofMessage.ProvenHelp(
                        seen.getLast().node().toHex(),
                        last.group().leader().toHex(),
                        seen.getLast().part().text(),
                        seen.getLast().share(),
                        seen.getLast().trouble(),
                        ModelStatus.range(last.group().layers()),
                        rise(seen, StatusMessage.GroupMember::tokens),
                        rise(seen, StatusMessage.GroupMember::ownTokens)));
            }
        }
        return helpers;
    }

    private static List<Long> rise(
            List<StatusMessage.GroupMember> seen, ToLongFunction<StatusMessage.GroupMember> count) {
        long[] counts = seen.stream().mapToLong(count).toArray();
        return List.of(counts[2] - counts[1], counts[3] - counts[0]);
    }
}
