package shoal.verticles.models;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import shoal.codec.base.NodeId;
import shoal.codec.member.Member;
import shoal.codec.models.DiskReport;
import shoal.codec.models.ModelEntry;
import shoal.codec.models.ModelFiles;
import shoal.codec.models.Survey;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.ModelListRecord;
import shoal.verticles.order.Reply;

/** Tells people which machines have each model, and which of them it could not do without. */
public final class ModelReplicationReport {
    private ModelReplicationReport() {}

    /** By what the members have said last, for a machine that is off. It blocks. */
    public static List<Reply.Copies> remembered(LocalSwarmRecords book) throws IOException {
        Map<NodeId, DiskReport> reports = DiskReportCollector.remembered(book);
        return of(
                book.models(),
                new Survey(
                        book.models().list(),
                        book.roster().members().stream()
                                .map(member -> new Survey.Seen(
                                        member, false, reports.getOrDefault(member.id(), DiskReport.NONE)))
                                .toList()));
    }

    static List<Reply.Copies> of(ModelListRecord book, Survey survey) {
        return book.all().stream()
                .flatMap(model -> survey
                        .list()
                        .find(model.name())
                        .map(ModelEntry::files)
                        .map(files -> of(model.name(), files, survey))
                        .stream())
                .toList();
    }

    private static Reply.Copies of(String name, ModelFiles files, Survey survey) {
        return new Reply.Copies(
                name,
                survey.machines().stream()
                        .map(seen -> new Reply.Copy(seen.member().name(), seen.percentOf(files)))
                        .filter(copy -> copy.percent() > 0)
                        .toList(),
                survey.isWhole(files, _ -> true),
                survey.lastHolders(files).stream().map(Member::name).toList(),
                survey.standing(files).reason());
    }
}
