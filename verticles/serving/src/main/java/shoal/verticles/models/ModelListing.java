package shoal.verticles.models;

import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import shoal.codec.base.ModelName;
import shoal.core.models.DiskReport;
import shoal.core.models.DiskSurvey;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;
import shoal.verticles.membership.ModelListRecord;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The JSON of {@code /v1/shoal/models}. */
final class ModelListing {
    private ModelListing() {}

    static String json(ModelListRecord book, DiskSurvey survey, boolean mayChange) {
        ModelList list = survey.list();
        var rows = new LinkedHashMap<String, ObjectNode>();
        for (SwarmModel model : book.all()) {
            ModelEntry entry = list.find(model.name()).orElse(null);
            ModelFiles files = entry == null ? null : entry.files();
            // The files are unknown while the owner's machine hashes them.
            DiskSurvey.Standing standing = files == null
                    ? new DiskSurvey.Standing(DiskSurvey.State.READY, "", 0, 0, List.of())
                    : survey.standing(files);
            ObjectNode row = row(
                    model.name(),
                    model.file(),
                    entry == null ? model.name() : entry.source(),
                    model.modified(),
                    standing);
            model.preset().names().stream()
                    .skip(1)
                    .forEach(name -> row.withArrayProperty("other_names").add(name));
            if (files != null) {
                row.put("architecture", files.facts().architecture())
                        .put("has_adapter", files.overlays().adapter() != null)
                        .put("has_draft_file", files.overlays().draft() != null);
                survey.machines().forEach(seen -> addDisk(row.withArrayProperty("disks"), seen, files));
            }
            rows.put(ModelName.plain(model.name()), row);
        }
        for (DiskSurvey.Running running : survey.pulls().reversed()) {
            DiskReport.Pull pull = running.pull();
            DiskSurvey.Standing standing = DiskSurvey.standing(running);
            if (standing.state() == DiskSurvey.State.PULLING
                    || list.find(pull.name()).filter(ModelEntry::isListed).isEmpty()) {
                rows.put(
                        ModelName.plain(pull.name()),
                        row(
                                pull.name(),
                                ModelEntry.fileOf(pull.name(), pull.stamp()),
                                pull.name(),
                                Instant.ofEpochMilli(pull.stamp()),
                                standing));
            } else if (standing.state() == DiskSurvey.State.FAILED
                    && rows.get(ModelName.plain(pull.name())) instanceof ObjectNode listed) {
                listed.put("update_failure", standing.reason());
            }
        }
        ObjectNode json = JsonMapper.shared().createObjectNode().put("may_change", mayChange);
        json.putArray("models").addAll(rows.values());
        return json.toString();
    }

    private static ObjectNode row(
            String name, String file, String source, Instant modified, DiskSurvey.Standing standing) {
        ObjectNode row = JsonMapper.shared()
                .createObjectNode()
                .put("name", name)
                .put("file", file)
                .put("source", source)
                .put("size", standing.total())
                .put("modified_at", modified.toString())
                .put("state", standing.state().name().toLowerCase(Locale.ROOT))
                .put("reason", standing.reason())
                .put("completed", standing.completed())
                .put("total", standing.total());
        standing.missing().forEach(row.putArray("missing")::add);
        row.putArray("disks");
        return row;
    }

    private static void addDisk(ArrayNode disks, DiskSurvey.Seen seen, ModelFiles files) {
        List<DiskReport.Held> held = files.all().stream()
                .flatMap(file -> seen.report().of(file.piecesRoot()).stream())
                .filter(file -> file.bytes() + file.linkedBytes() + file.sourceBytes() > 0)
                .toList();
        if (!held.isEmpty()) {
            disks.addObject()
                    .put("machine", seen.member().name())
                    .put("online", seen.isOn())
                    .put(
                            "bytes",
                            held.stream().mapToLong(DiskReport.Held::bytes).sum())
                    .put(
                            "source_bytes",
                            held.stream()
                                    .mapToLong(DiskReport.Held::sourceBytes)
                                    .sum())
                    .put(
                            "linked_bytes",
                            held.stream()
                                    .mapToLong(DiskReport.Held::linkedBytes)
                                    .sum());
        }
    }
}
