package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.member.Administration;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.cli.model.MemoryOptions;
import shoal.verticles.config.Home;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.Suggestion;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.swarm.MachineSettings;
import shoal.verticles.swarm.Orders;
import shoal.verticles.swarm.SavedSettings;
import shoal.verticles.swarm.SettingScope;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/** Shows and changes the settings that {@code up} and {@code join} start with. */
@Command(
        name = "config",
        description = "Show or change this machine's settings, and as an administrator the swarm's.",
        mixinStandardHelpOptions = true,
        customSynopsis = {
            "shoal config [list] [--all]",
            "       shoal config get KEY",
            "       shoal config set KEY VALUE",
            "       shoal config unset KEY"
        },
        footer = "%nKEY is memory, disk, threads, device, context, or a key of docs/operate/CONFIG.md.")
public final class ConfigCommand implements Callable<Integer> {
    /** The settings that most people want, by their short names. They are always listed. */
    private static final List<Map.Entry<String, String>> COMMON = List.of(
            Map.entry("memory", "compute.memoryBytes"),
            Map.entry("disk", "store.quotaBytes"),
            Map.entry("threads", "compute.threads"),
            Map.entry("device", "compute.device"),
            Map.entry("context", "compute.contextLength"));

    private enum Action {
        LIST,
        GET,
        SET,
        UNSET
    }

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "ACTION",
            description = "list (the default), get, set or unset.")
    private Action action = Action.LIST;

    @Parameters(index = "1..*", paramLabel = "KEY VALUE", description = "Sizes may end in K, M, G or T.")
    private List<String> words = List.of();

    @Option(names = "--all", description = "List every key, also those that have their defaults.")
    private boolean all;

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final ProfileReader defaults = MachineSettings.defaults();
    private @Nullable MachineStore machine;

    @Override
    public Integer call() throws IOException {
        List<String> given = action == Action.SET && words.size() == 1
                ? List.of(words.getFirst().split("=", 2))
                : words;
        int wanted = switch (action) {
            case LIST -> 0;
            case GET, UNSET -> 1;
            case SET -> 2;
        };
        if (given.size() != wanted) {
            throw new ProfileException(
                    "write it as: shoal config " + action.name().toLowerCase(Locale.ROOT)
                            + List.of("", " KEY", " KEY VALUE").get(wanted));
        }
        machine = store.findIfAny().orElse(null);
        SavedSettings saved = SavedSettings.read(machine == null ? store.root() : machine.path());
        switch (action) {
            case LIST -> {
                list(saved);
                check(saved::applyTo);
            }
            case GET -> {
                JsonNode value = value(saved, key(given.getFirst()));
                System.out.println(value.isString() && !json ? value.asString() : value.toString());
            }
            case SET -> set(saved, key(given.getFirst()), given.getLast());
            case UNSET ->
                change(
                        saved,
                        saved.values().containsKey(given.getFirst()) ? given.getFirst() : key(given.getFirst()),
                        null);
        }
        return CommandLine.ExitCode.OK;
    }

    private String key(String typed) {
        String key = Stream.concat(
                        COMMON.stream()
                                .filter(each -> each.getKey().equalsIgnoreCase(typed))
                                .map(Map.Entry::getValue),
                        defaults.keys().stream().filter(typed::equalsIgnoreCase))
                .findFirst()
                .orElseThrow(() -> new ProfileException("there is no setting '" + typed + "'."
                        + Suggestion.of(
                                typed,
                                Stream.concat(COMMON.stream().map(Map.Entry::getKey), keys())
                                        .toList()) + " All are listed by: shoal config list --all"));
        if (SettingScope.of(key) == SettingScope.DERIVED) {
            throw new ProfileException(key
                    + " follows from the options of shoal up and shoal join, and is no setting. See: shoal up --help");
        }
        return key;
    }

    private Stream<String> keys() {
        return defaults.keys().stream().filter(key -> SettingScope.of(key) != SettingScope.DERIVED);
    }

    /** The swarm's keys, if another machine may have set them. */
    private Map<String, String> ofOwner() {
        return machine == null
                        || machine.book().isOwner()
                                && !machine.book().administration().hasActs()
                ? Map.of()
                : machine.book().roster().charter().settings();
    }

    private JsonNode value(SavedSettings saved, String key) {
        return ofOwner().get(key) instanceof String signed
                ? JsonMapper.shared().readTree(signed)
                : saved.values().getOrDefault(key, defaults.value(key));
    }

    private void list(SavedSettings saved) {
        var keys = new LinkedHashSet<String>();
        COMMON.forEach(each -> keys.add(each.getValue()));
        keys().filter(key -> all || saved.values().containsKey(key) || ofOwner().containsKey(key))
                .forEach(keys::add);
        ObjectNode values = JsonMapper.shared().createObjectNode();
        var rows = new ArrayList<List<String>>(List.of(List.of("SETTING", "OF", "VALUE")));
        for (String key : keys) {
            JsonNode value = value(saved, key);
            values.set(key, value);
            String alias = COMMON.stream()
                    .filter(each -> each.getValue().equals(key))
                    .map(each -> " (" + each.getKey() + ")")
                    .collect(Collectors.joining());
            boolean isSet = saved.values().containsKey(key) || ofOwner().containsKey(key);
            rows.add(List.of(
                    key + alias,
                    SettingScope.of(key).name().toLowerCase(Locale.ROOT),
                    shown(key, value) + (isSet ? "" : " (default)")));
        }
        System.out.println(
                json
                        ? values.toString()
                        : Columns.of(rows)
                                + "\n\nA size or a count of 0 leaves it to Shoal. Change one with: shoal config set");
    }

    private static boolean isSize(String key) {
        return key.toLowerCase(Locale.ROOT).contains("bytes");
    }

    /** As it can be typed again. */
    private static String shown(String key, JsonNode value) {
        if (isSize(key) && value.isIntegralNumber() && value.canConvertToLong() && value.asLong() > 0) {
            int power = Math.min(4, Long.numberOfTrailingZeros(value.asLong()) / 10);
            return (value.asLong() >> 10 * power)
                    + List.of("", "K", "M", "G", "T").get(power);
        }
        return value.isString() ? value.asString() : value.toString();
    }

    private void set(SavedSettings saved, String key, String typed) throws IOException {
        JsonNode value = isSize(key) && !typed.strip().equals("0")
                ? JsonNodeFactory.instance.numberNode(MemoryOptions.bytes(key, typed))
                : defaults.parse(key, typed);
        // A service starts in another directory.
        change(saved, key, ProfileReader.isPath(key) ? absolute(value) : value);
    }

    private static JsonNode absolute(JsonNode paths) {
        return paths.isArray()
                ? JsonNodeFactory.instance
                        .arrayNode()
                        .addAll(paths.valueStream().map(ConfigCommand::absolute).toList())
                : paths.isString()
                        ? JsonNodeFactory.instance.stringNode(Home.path(paths.asString())
                                .toAbsolutePath()
                                .normalize()
                                .toString())
                        : paths;
    }

    private void check(Consumer<ProfileReader> keys) {
        new MachineSettings(store.root(), "", "", keys).checkKeys();
    }

    private void change(SavedSettings saved, String key, @Nullable JsonNode value) throws IOException {
        boolean isOfSwarm = SettingScope.of(key) == SettingScope.SWARM;
        MachineStore signer = machine != null
                        && isOfSwarm
                        && machine.book().isAdministrator()
                        && machine.book().administration().hasActs()
                        && Administration.mayShare(machine.book().roster().charter(), key)
                ? machine
                : null;
        boolean isMember = machine != null && !machine.book().isOwner();
        if (value != null) {
            if (machine != null && isMember && isOfSwarm && signer == null) {
                throw new ProfileException(key + " holds for the whole swarm. Set it on "
                        + machine.book().roster().owner().name()
                        + (machine.book().administration().hasOwner()
                                ? ", which owns it."
                                : ", which administers it."));
            }
            check(reader -> reader.option("config set", key, value));
        }
        SavedSettings changed = saved.with(key, isMember && isOfSwarm ? null : value);
        if (signer != null) {
            sign(signer, key, value == null ? defaults.value(key) : value);
        }
        changed.write();
        if (json) {
            System.out.println(JsonMapper.shared().createObjectNode().set(key, value(changed, key)));
            return;
        }
        System.out.println(key + " is " + shown(key, value(changed, key)) + ".");
        if (signer == null && machine != null && machine.isRunning() && !changed.equals(saved)) {
            System.out.println(
                    "It holds from the next start: shoal down, then shoal " + machine.command() + " --background");
        }
    }

    /** The swarm's models load anew with it, on every machine that hears of it. */
    private void sign(MachineStore signer, String key, JsonNode value) throws IOException {
        signer.give(Orders.order("configure").put("key", key).set("value", value));
        machine = new MachineStore(signer.path(), SwarmBook.open(signer.path()).orElseThrow());
    }
}
