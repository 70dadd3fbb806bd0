package shoal.verticles.api;

import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import shoal.codec.expert.ExpertCounts;
import shoal.verticles.bus.Local;

/** What stages and the ways between them take, in Prometheus' text format 0.0.4. */
final class WorkMetrics {
    private static final double MICROS = 1e6;

    private WorkMetrics() {}

    static String text(Local.Work work) {
        var text = new StringBuilder();
        head(text, "shoal_hop_seconds", "summary", "What a way from machine to machine adds to a token of an answer");
        for (Local.ModelWork model : work.models()) {
            String name = escaped(model.model());
            line(text, "shoal_hop_seconds{model=\"%s\",quantile=\"0.5\"} %s", name, seconds(model.hopMedianMicros()));
            line(text, "shoal_hop_seconds{model=\"%s\",quantile=\"0.99\"} %s", name, seconds(model.hopSlowMicros()));
            line(text, "shoal_hop_seconds_sum{model=\"%s\"} %s", name, seconds(model.hopSumMicros()));
            line(text, "shoal_hop_seconds_count{model=\"%s\"} %d", name, model.hops());
        }
        head(text, "shoal_stage_busy_seconds_total", "counter", "Time that a stage has computed");
        stages(text, work, "shoal_stage_busy_seconds_total", stage -> seconds(stage.busyMicros()));
        head(text, "shoal_stage_tokens_total", "counter", "Tokens that a stage has computed");
        stages(text, work, "shoal_stage_tokens_total", Local.StageWork::tokens);
        head(text, "shoal_stage_batches_total", "counter", "Micro-batches that a stage has computed");
        stages(text, work, "shoal_stage_batches_total", Local.StageWork::batches);
        head(text, "shoal_replayed_positions_total", "counter", "Positions sent once more to stages that took over");
        models(text, work, "shoal_replayed_positions_total", Local.ModelWork::replayedPositions);
        head(text, "shoal_copied_positions_total", "counter", "Positions of which stages that took over had copies");
        models(text, work, "shoal_copied_positions_total", Local.ModelWork::copiedPositions);
        head(text, "shoal_drafted_tokens_total", "counter", "Guessed tokens that the stages have verified");
        models(text, work, "shoal_drafted_tokens_total", Local.ModelWork::draftedTokens);
        head(text, "shoal_accepted_tokens_total", "counter", "Guessed tokens that were right");
        models(text, work, "shoal_accepted_tokens_total", Local.ModelWork::acceptedTokens);
        experts(text, work);
        audits(text, work.audits());
        return text.toString();
    }

    private static void experts(StringBuilder text, Local.Work work) {
        experts(text, work, "hits_total", "Uses of an expert that was in memory", ExpertCounts::hits);
        experts(text, work, "prefetch_hits_total", "Hits that a prefetch brought about", ExpertCounts::prefetchHits);
        experts(text, work, "late_total", "Uses of an expert that a prefetch was still bringing", ExpertCounts::late);
        experts(text, work, "misses_total", "Uses of an expert that nothing had foreseen", ExpertCounts::misses);
        experts(
                text,
                work,
                "remote_total",
                "Experts that their holder was asked to compute",
                ExpertCounts::computedElsewhere);
        experts(text, work, "loaded_bytes_total", "Bytes of experts brought to memory", ExpertCounts::loadedBytes);
        experts(text, work, "wasted_bytes_total", "Bytes prefetched and dropped unused", ExpertCounts::wastedBytes);
        experts(
                text,
                work,
                "wait_seconds_total",
                "Time that computing waited for experts",
                counts -> seconds(counts.waitNanos() / 1000));
        experts(text, work, "resident_bytes", "Bytes of experts in memory", ExpertCounts::residentBytes);
        experts(text, work, "limit_bytes", "Bytes that experts may take", ExpertCounts::limitBytes);
    }

    private static void experts(
            StringBuilder text, Local.Work work, String name, String help, Function<ExpertCounts, Object> value) {
        String metric = "shoal_expert_" + name;
        if (work.models().stream()
                .flatMap(model -> model.stages().stream())
                .anyMatch(stage -> stage.experts() != null)) {
            head(text, metric, name.endsWith("_total") ? "counter" : "gauge", help);
            stages(
                    text,
                    work,
                    metric,
                    stage -> value.apply(Objects.requireNonNullElse(stage.experts(), ExpertCounts.NONE)));
        }
    }

    private static void audits(StringBuilder text, Local.AuditState audits) {
        counter(
                text,
                "shoal_audit_checkpoints_total",
                "Checkpoints at which all stages signed and agreed",
                audits.checkpoints());
        counter(
                text,
                "shoal_audit_confirmed_total",
                "Claims of stages that an audit has confirmed",
                audits.confirmed());
        counter(
                text,
                "shoal_audit_positions_total",
                "Positions that audits have recomputed, each stage counted",
                audits.positions());
        counter(text, "shoal_audit_redone_total", "How often an answer was redone after a checkpoint", audits.redos());
        head(text, "shoal_audit_liar", "gauge", "1 for each node that is barred for a false result");
        audits.liars()
                .forEach(verdict -> line(
                        text, "shoal_audit_liar{node=\"%s\"} 1", verdict.node().toHex()));
    }

    private static void counter(StringBuilder text, String metric, String help, long value) {
        head(text, metric, "counter", help);
        line(text, "%s %d", metric, value);
    }

    private static void models(
            StringBuilder text, Local.Work work, String metric, Function<Local.ModelWork, Object> value) {
        for (Local.ModelWork model : work.models()) {
            line(text, "%s{model=\"%s\"} %s", metric, escaped(model.model()), value.apply(model));
        }
    }

    private static void stages(
            StringBuilder text, Local.Work work, String metric, Function<Local.StageWork, Object> value) {
        for (Local.ModelWork model : work.models()) {
            int number = 0;
            for (Local.StageWork stage : model.stages()) {
                line(
                        text,
                        "%s{model=\"%s\",stage=\"%d\",node=\"%s\",layers=\"%s\"} %s",
                        metric,
                        escaped(model.model()),
                        number++,
                        stage.node().toHex(),
                        stage.layers(),
                        value.apply(stage));
            }
        }
    }

    private static void head(StringBuilder text, String metric, String type, String help) {
        line(text, "# HELP %s %s", metric, help);
        line(text, "# TYPE %s %s", metric, type);
    }

    private static void line(StringBuilder text, String format, Object... values) {
        text.append(String.format(Locale.ROOT, format, values)).append('\n');
    }

    private static String seconds(long micros) {
        return Double.toString(micros / MICROS);
    }

    private static String escaped(String label) {
        return label.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
    }
}
