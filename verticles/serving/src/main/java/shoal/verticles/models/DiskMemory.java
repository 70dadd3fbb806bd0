package shoal.verticles.models;

import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.core.models.DiskMessage;
import shoal.core.models.DiskReport;
import shoal.verticles.membership.ModelListRecord;

/** What outlasts the process of the members' reports: their files, and since when those with a copy are off. It is thread-safe, and blocks. */
final class DiskMemory {
    static final String REPORTS = "disks.json";
    static final String ABSENCES = "absences.json";

    /** A download changes each report, and is written down only so often. */
    private static final long PROGRESS_NANOS = Duration.ofMinutes(1).toNanos();

    private final Map<NodeId, Written> written = new HashMap<>();
    private final PersistentJsonList<Heard> heard;
    private final PersistentJsonList<Absence> absences;

    /** What a machine last said of its files, for while it is off. @param report a {@link DiskMessage} in base64 */
    record Heard(String machine, String report) {}

    /** @param since in milliseconds since 1970 */
    record Absence(String machine, long since) {}

    private record Written(DiskMessage told, long nanos) {}

    DiskMemory(ModelListRecord book) throws IOException {
        heard = new PersistentJsonList<>(book.folder().resolve(REPORTS), Heard[].class);
        absences = new PersistentJsonList<>(book.folder().resolve(ABSENCES), Absence[].class);
    }

    Map<NodeId, DiskMessage> reports() {
        return heard.all().stream()
                .collect(Collectors.toMap(
                        each -> NodeId.parse(each.machine),
                        each -> DiskMessage.parseStored(Base64.getDecoder().decode(each.report))));
    }

    synchronized void note(NodeId machine, DiskMessage told) {
        String id = machine.toHex();
        absences.replace(each -> each.machine.equals(id), null);
        boolean isDue = !(written.get(machine) instanceof Written last)
                || told.isNewsAfter(last.told)
                || System.nanoTime() - last.nanos >= PROGRESS_NANOS;
        if (isDue && told.report().held().stream().allMatch(file -> file.owedBytes() == 0)) {
            written.put(machine, new Written(told, System.nanoTime()));
            var lasting = new DiskMessage(new DiskReport(0, 0, told.report().held(), List.of()), told.intent(), null);
            heard.replace(
                    each -> each.machine.equals(id),
                    new Heard(id, Base64.getEncoder().encodeToString(lasting.toBytes())));
        }
    }

    /**
     * Returns since when each of these machines is off.
     *
     * @param on the machines whose absence ends. One that is neither on nor off keeps its time
     */
    synchronized Map<NodeId, Long> offSince(Set<NodeId> off, Set<NodeId> on, long nowMillis) {
        Map<NodeId, Long> since = absences.all().stream()
                .collect(Collectors.toMap(each -> NodeId.parse(each.machine), Absence::since, Math::min));
        since.keySet().removeAll(on);
        off.forEach(machine -> since.merge(machine, nowMillis, Math::min));
        absences.set(since.entrySet().stream()
                .map(each -> new Absence(each.getKey().toHex(), each.getValue()))
                .toList());
        return since;
    }
}
