package shoal.verticles.models;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.core.member.Member;
import shoal.core.models.CopyPlan;
import shoal.core.models.DiskMessage;
import shoal.core.models.DiskSurvey;
import shoal.core.models.MemberDisk;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.order.Reply;

/** Tells people what the {@link CopyPlan} says: which machines have each model, and which of them it could not do without. */
public final class ModelReplicationReport {
    private ModelReplicationReport() {}

    /** By what the members have said last, for a machine that is off, and so knows of none that it is on. It blocks. */
    public static List<Reply.Copies> remembered(LocalSwarmRecords book) throws IOException {
        Map<NodeId, DiskMessage> reports = new DiskMemory(book.models()).reports();
        List<MemberDisk> disks = book.roster().members().stream()
                .map(member ->
                        reports.getOrDefault(member.id(), DiskMessage.NONE).of(member, MemberDisk.State.UNHEARD, 0))
                .toList();
        return of(
                book.models(),
                new CopyPlan(
                        book.models().list(),
                        Set.copyOf(book.roster().charter().models()),
                        disks,
                        CopyPlan::hasOrigin,
                        book.clock().millis()));
    }

    static List<Reply.Copies> of(ModelListRecord book, CopyPlan plan) {
        DiskSurvey survey = plan.survey();
        return book.all().stream()
                .flatMap(model -> survey
                        .list()
                        .find(model.name())
                        .map(ModelEntry::files)
                        .map(files -> of(model.name(), files, plan, survey))
                        .stream())
                .toList();
    }

    private static Reply.Copies of(String name, ModelFiles files, CopyPlan plan, DiskSurvey survey) {
        List<DiskSurvey.Seen> holders = survey.machines().stream()
                .filter(seen -> seen.percentOf(files) > 0)
                .toList();
        return new Reply.Copies(
                name,
                holders.stream()
                        .map(seen -> new Reply.Copy(seen.member().name(), seen.percentOf(files), !seen.isOn()))
                        .toList(),
                survey.isWhole(files, _ -> true),
                names(plan.lostWith(files).stream()),
                survey.standing(files).reason(),
                names(plan.mirrorsOf(files.root()).stream().map(MemberDisk::member)));
    }

    private static List<String> names(Stream<Member> members) {
        return members.map(Member::name).toList();
    }
}
