package shoal.verticles.api;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Stream;
import shoal.codec.expert.ExpertCounts;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;

/** Writes a coordinator's view of its swarm in Prometheus' text format 0.0.4. */
final class PrometheusMetrics {
    private static final double MICROS = 1e6;

    private PrometheusMetrics() {}

    static String text(StatusMessage.Work work) {
        var text = new StringBuilder();
        swarm(text, work);
        head(text, "shoal_hop_seconds", "summary", "Latency that one network hop adds to a token");
        for (StatusMessage.ModelWork model : work.models()) {
            String name = escaped(model.model());
            line(text, "shoal_hop_seconds{model=\"%s\",quantile=\"0.5\"} %s", name, seconds(model.hopMedianMicros()));
            line(text, "shoal_hop_seconds{model=\"%s\",quantile=\"0.99\"} %s", name, seconds(model.hopSlowMicros()));
            line(text, "shoal_hop_seconds_sum{model=\"%s\"} %s", name, seconds(model.hopSumMicros()));
            line(text, "shoal_hop_seconds_count{model=\"%s\"} %d", name, model.hops());
        }
        head(text, "shoal_stage_busy_seconds_total", "counter", "Time that a stage has computed");
        stages(text, work, "shoal_stage_busy_seconds_total", stage -> seconds(stage.busyMicros()));
        head(text, "shoal_stage_tokens_total", "counter", "Tokens that a stage has computed");
        stages(text, work, "shoal_stage_tokens_total", StatusMessage.StageWork::tokens);
        head(text, "shoal_stage_batches_total", "counter", "Micro-batches that a stage has computed");
        stages(text, work, "shoal_stage_batches_total", StatusMessage.StageWork::batches);
        head(
                text,
                "shoal_section_positions_total",
                "counter",
                "Positions that a node has prefilled with others, each layer counted");
        for (StatusMessage.ModelWork model : work.models()) {
            model.sectionPositions()
                    .forEach((node, positions) -> line(
                            text,
                            "shoal_section_positions_total{model=\"%s\",node=\"%s\"} %d",
                            escaped(model.model()),
                            node.toHex(),
                            positions));
        }
        head(text, "shoal_replayed_positions_total", "counter", "Positions sent once more to stages that took over");
        models(text, work, "shoal_replayed_positions_total", StatusMessage.ModelWork::replayedPositions);
        head(text, "shoal_copied_positions_total", "counter", "Positions of which stages that took over had copies");
        models(text, work, "shoal_copied_positions_total", StatusMessage.ModelWork::copiedPositions);
        head(
                text,
                "shoal_drafted_tokens_total",
                "counter",
                "Draft tokens of speculative decoding that the stages have verified");
        models(text, work, "shoal_drafted_tokens_total", StatusMessage.ModelWork::draftedTokens);
        head(text, "shoal_accepted_tokens_total", "counter", "Draft tokens that were accepted");
        models(text, work, "shoal_accepted_tokens_total", StatusMessage.ModelWork::acceptedTokens);
        experts(text, work);
        groups(text, work);
        audits(text, work.audits());
        return text.toString();
    }

    private static void swarm(StringBuilder text, StatusMessage.Work work) {
        head(text, "shoal_coordinator_state", "gauge", "1 for the state that this coordinator is in, 0 for the others");
        for (StatusMessage.Duty duty : StatusMessage.Duty.values()) {
            line(
                    text,
                    "shoal_coordinator_state{state=\"%s\"} %d",
                    duty.name().toLowerCase(Locale.ROOT),
                    duty == work.duty() ? 1 : 0);
        }
        head(text, "shoal_nodes", "gauge", "Nodes that this coordinator is in touch with");
        work.nodes().forEach((state, count) -> line(text, "shoal_nodes{state=\"%s\"} %d", state, count));
        load(
                text,
                work,
                "shoal_generations_queued",
                "Generations that wait to be admitted",
                StatusMessage.ModelLoad::queued);
        load(
                text,
                work,
                "shoal_kv_cache_pages_used",
                "KV cache pages in use, with those of the prefix cache",
                StatusMessage.ModelLoad::pagesUsed);
        load(
                text,
                work,
                "shoal_kv_cache_pages",
                "KV cache pages of the smallest stage",
                StatusMessage.ModelLoad::pages);
        load(
                text,
                work,
                "shoal_cached_prompt_tokens_total",
                "Prompt tokens that came from the prefix cache",
                StatusMessage.ModelLoad::cachedTokens);
        load(
                text,
                work,
                "shoal_failovers_total",
                "Times that the pipeline in use lost a stage",
                StatusMessage.ModelLoad::failovers);
    }

    private static void load(
            StringBuilder text,
            StatusMessage.Work work,
            String metric,
            String help,
            Function<StatusMessage.ModelLoad, Object> value) {
        head(text, metric, metric.endsWith("_total") ? "counter" : "gauge", help);
        models(text, work, metric, model -> value.apply(model.load()));
    }

    private static void experts(StringBuilder text, StatusMessage.Work work) {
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
            StringBuilder text,
            StatusMessage.Work work,
            String name,
            String help,
            Function<ExpertCounts, Object> value) {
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

    private static void groups(StringBuilder text, StatusMessage.Work work) {
        var groups = new LinkedHashMap<String, StatusMessage.GroupState>();
        for (StatusMessage.ModelWork model : work.models()) {
            for (StatusMessage.StageWork stage : model.stages()) {
                groups.put(
                        String.format(
                                Locale.ROOT,
                                "model=\"%s\",layers=\"%s\",leader=\"%s\"",
                                escaped(model.model()),
                                stage.layers(),
                                stage.node().toHex()),
                        work.groups().stream()
                                .filter(group -> group.layers().equals(stage.layers()))
                                .findFirst()
                                .orElseGet(() -> alone(stage)));
            }
        }
        groups(
                text,
                groups,
                "members",
                "Nodes that have a share of a stage, the leader included",
                group -> group.members().stream()
                        .filter(member -> member.share() > 0)
                        .count());
        groups(
                text,
                groups,
                "gain_ratio",
                "A group's speed over its leader's own; 0 while it is not known",
                StatusMessage.GroupState::gain);
        groups(
                text,
                groups,
                "token_seconds",
                "Median time of a group's recent tokens",
                group -> group.tokenNanos() / 1e9);
        groups(
                text,
                groups,
                "exchange_seconds",
                "Median time of a group's recent exchanges, with the wait for slower members",
                group -> group.exchangeNanos() / 1e9);
        members(text, groups, "share_ratio", "A member's share of each token", StatusMessage.GroupMember::share);
        groups.values().removeIf(group -> group.members().size() == 1);
        members(
                text,
                groups,
                "tokens_total",
                "Tokens that a member had a share of since its group formed",
                StatusMessage.GroupMember::tokens);
    }

    /** A stage without helpers counts as a group of one, so that its graphs have no gaps. */
    private static StatusMessage.GroupState alone(StatusMessage.StageWork stage) {
        var leader = new StatusMessage.GroupMember(stage.node(), StatusMessage.GroupMember.Part.LEADING, 1, 0, 0, "");
        return new StatusMessage.GroupState(stage.layers(), List.of(leader), 0, 0, 0, 1);
    }

    /** @param groups by their labels */
    private static void groups(
            StringBuilder text,
            Map<String, StatusMessage.GroupState> groups,
            String name,
            String help,
            Function<StatusMessage.GroupState, Object> value) {
        head(text, "shoal_group_" + name, "gauge", help);
        groups.forEach((labels, group) -> line(text, "shoal_group_%s{%s} %s", name, labels, value.apply(group)));
    }

    private static void members(
            StringBuilder text,
            Map<String, StatusMessage.GroupState> groups,
            String name,
            String help,
            Function<StatusMessage.GroupMember, Object> value) {
        head(text, "shoal_group_" + name, name.endsWith("_total") ? "counter" : "gauge", help);
        groups.forEach((labels, group) -> group.members()
                .forEach(member -> line(
                        text,
                        "shoal_group_%s{%s,node=\"%s\"} %s",
                        name,
                        labels,
                        member.node().toHex(),
                        value.apply(member))));
    }

    private static void audits(StringBuilder text, ProofMessage.AuditState audits) {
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
        counter(
                text,
                "shoal_audit_dissolved_total",
                "Groups that were dissolved for a false result",
                audits.dissolved());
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
            StringBuilder text,
            StatusMessage.Work work,
            String metric,
            Function<StatusMessage.ModelWork, Object> value) {
        for (StatusMessage.ModelWork model : work.models()) {
            line(text, "%s{model=\"%s\"} %s", metric, escaped(model.model()), value.apply(model));
        }
    }

    private static void stages(
            StringBuilder text,
            StatusMessage.Work work,
            String metric,
            Function<StatusMessage.StageWork, Object> value) {
        for (StatusMessage.ModelWork model : work.models()) {
            for (List<StatusMessage.StageWork> pipeline : Stream.concat(
                            Stream.of(model.stages()), model.replicas().stream())
                    .toList()) {
                int number = 0;
                for (StatusMessage.StageWork stage : pipeline) {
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
