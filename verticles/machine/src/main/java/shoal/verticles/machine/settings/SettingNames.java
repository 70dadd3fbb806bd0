package shoal.verticles.machine.settings;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import shoal.verticles.config.Variable;

/** The settings that most people want, by their short names, which {@code shoal config}, {@code --set} and variables take. */
public final class SettingNames {
    public static final List<Map.Entry<String, String>> COMMON = List.of(
            Map.entry("memory", "compute.memoryBytes"),
            Map.entry("disk", "store.quotaBytes"),
            Map.entry("threads", "compute.threads"),
            Map.entry("device", "compute.device"),
            Map.entry("context", "compute.contextLength"),
            Map.entry("keep-alive", "api.keepAliveSeconds"));

    private SettingNames() {}

    /** Returns what was typed unless it is a short name. */
    public static String key(String typed) {
        return COMMON.stream()
                .filter(each -> each.getKey().replace("-", "").equalsIgnoreCase(typed.replaceAll("[-_]", "")))
                .map(Map.Entry::getValue)
                .findAny()
                .orElse(typed);
    }

    /** Such as {@code SHOAL_MEMORY}. */
    public static String variable(String shortName) {
        return Variable.valueOf("SHOAL_" + shortName.toUpperCase(Locale.ROOT).replace('-', '_'))
                .name();
    }
}
