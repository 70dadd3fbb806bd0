package shoal.verticles.cli.swarm;

import java.io.Console;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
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
import shoal.codec.base.ByteSize;
import shoal.core.member.Administration;
import shoal.core.placement.MemoryAccount;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.Suggestion;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.SavedSettings;
import shoal.verticles.machine.settings.SettingNames;
import shoal.verticles.machine.settings.SettingScope;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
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
        footer = "%nKEY is memory, disk, threads, device, context, keep-alive, or a key of docs/operate/CONFIG.md.")
public final class ConfigCommand implements Callable<Integer> {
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

    @Parameters(
            index = "1..*",
            paramLabel = "KEY VALUE",
            description = "A value may be written as 3G, 8GB, 50%%, 32k, 10m or off.")
    private List<String> words = List.of();

    @Option(names = "--all", description = "List every key, also those that have their defaults.")
    private boolean all;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;
    private final ProfileReader defaults;
    private @Nullable MachineStore machine;

    ConfigCommand(Environment environment) {
        this.environment = environment;
        defaults = MachineSettings.defaults(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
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
        SavedSettings saved =
                SavedSettings.read(machine == null ? SavedSettings.whileAlone(store.root()) : machine.path());
        switch (action) {
            case LIST -> {
                list(saved);
                check(saved::applyTo);
            }
            case GET -> {
                JsonNode value = value(saved, key(given.getFirst()));
                environment.println(value.isString() && !jsonOption.isJson() ? value.asString() : value.toString());
            }
            case SET -> {
                return set(saved, key(given.getFirst()), given.getLast());
            }
            case UNSET -> {
                return change(
                        saved,
                        saved.values().containsKey(given.getFirst()) ? given.getFirst() : key(given.getFirst()),
                        null);
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private String key(String typed) {
        String key = defaults.keys().stream()
                .filter(SettingNames.key(typed)::equalsIgnoreCase)
                .findFirst()
                .orElseThrow(() -> new ProfileException("there is no setting '" + typed + "'."
                        + Suggestion.of(
                                typed,
                                Stream.concat(SettingNames.COMMON.stream().map(Map.Entry::getKey), keys())
                                        .toList())
                        + " All are listed by: shoal config list --all"));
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
                : own(saved).value(key);
    }

    private ProfileReader own(SavedSettings saved) {
        ProfileReader reader = MachineSettings.defaults(environment)
                .storeDirectory(saved.file().resolveSibling("."));
        new EnvironmentSettings(environment.variables()).applyAround(saved, reader);
        return reader;
    }

    private String variable(SavedSettings saved, String key) {
        return ofOwner().containsKey(key) ? "" : new EnvironmentSettings(environment.variables()).deciding(key, saved);
    }

    private void list(SavedSettings saved) {
        var keys = new LinkedHashSet<String>();
        SettingNames.COMMON.forEach(each -> keys.add(each.getValue()));
        keys().filter(key -> all
                        || !variable(saved, key).isEmpty()
                        || saved.values().containsKey(key)
                        || ofOwner().containsKey(key))
                .forEach(keys::add);
        ObjectNode values = JsonMapper.shared().createObjectNode();
        var rows = new ArrayList<List<String>>(List.of(List.of("SETTING", "OF", "VALUE")));
        for (String key : keys) {
            JsonNode value = value(saved, key);
            values.set(key, value);
            String alias = SettingNames.COMMON.stream()
                    .filter(each -> each.getValue().equals(key))
                    .map(each -> " (" + each.getKey() + ")")
                    .collect(Collectors.joining());
            boolean isSet = saved.values().containsKey(key) || ofOwner().containsKey(key);
            rows.add(List.of(
                    key + alias,
                    SettingScope.of(key).name().toLowerCase(Locale.ROOT),
                    shown(key, value)
                            + (!variable(saved, key).isEmpty()
                                    ? " (" + variable(saved, key) + ")"
                                    : isSet ? "" : " (default)")));
        }
        environment.println(
                jsonOption.isJson()
                        ? values.toString()
                        : Columns.of(TerminalSize.now(environment), rows)
                                + "\n\nA size or a count of 0 leaves it to Shoal. Change one with: shoal config set");
    }

    /** As it can be typed again. */
    private static String shown(String key, JsonNode value) {
        return ProfileReader.isSize(key) && value.isIntegralNumber() && value.canConvertToLong()
                ? Amounts.sizeText(value.asLong())
                : value.isString() ? value.asString() : value.toString();
    }

    private int set(SavedSettings saved, String key, String typed) throws IOException, InterruptedException {
        JsonNode value = MachineSettings.defaults(environment)
                .storeDirectory(saved.file().resolveSibling("."))
                .set("config set", key, typed)
                .value(key);
        if (!ProfileReader.missingUnit(key, value).isEmpty()) {
            throw new ProfileException(ProfileReader.missingUnit(key, value));
        }
        if (typed.strip().matches("(?i)auto|default")
                && value.toString().equals(defaults.value(key).toString())
                && !EnvironmentSettings.mayComeFromOllama(key)) {
            return change(saved, key, null); // A saved port would be a chosen one, and no other would be tried.
        }
        // A service starts in another directory.
        return change(saved, key, ProfileReader.isPath(key) ? absolute(value) : value);
    }

    private JsonNode absolute(JsonNode paths) {
        return paths.isArray()
                ? JsonNodeFactory.instance
                        .arrayNode()
                        .addAll(paths.valueStream().map(each -> absolute(each)).toList())
                : paths.isString()
                        ? JsonNodeFactory.instance.stringNode(environment
                                .path(paths.asString())
                                .toAbsolutePath()
                                .normalize()
                                .toString())
                        : paths;
    }

    private void check(Consumer<ProfileReader> keys) {
        MachineSettings.read(environment, store.root(), "", "", keys).checkKeys();
    }

    private int change(SavedSettings saved, String key, @Nullable JsonNode value)
            throws IOException, InterruptedException {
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

        JsonNode now = value(changed, key);
        String overriding =
                machine == null || signer != null ? "" : new Background(environment, machine).overriding(key);
        MachineStore stale = signer == null
                        && machine != null
                        && machine.isRunning()
                        && !changed.equals(saved)
                        && overriding.isEmpty()
                        && !holdsAtOnce(machine, key, now, saved)
                ? machine
                : null;
        changed.write(); // A value that the running machine has refused is not saved.
        if (jsonOption.isJson()) {
            environment.println(JsonMapper.shared().createObjectNode().set(key, now));
            return CommandLine.ExitCode.OK;
        }
        String variable = variable(changed, key);
        environment.println(
                key + " is " + shown(key, now) + (variable.isEmpty() ? "." : ", as long as " + variable + " is set."));

        if (key.equals("compute.memoryBytes") && now.asLong(0) > 0 && now.asLong(0) < MemoryAccount.leastWholeOffer()) {
            Terminal.noteWrapped(
                    environment,
                    "Below " + ByteSize.text(MemoryAccount.leastWholeOffer())
                            + " the setting bounds the models alone, and Shoal's process comes on top.");
        }
        if (!overriding.isEmpty()) {
            Terminal.printWrapped(environment, overriding);
            return CommandLine.ExitCode.OK;
        }
        return stale == null ? CommandLine.ExitCode.OK : offerRestart(stale);
    }

    /** @throws ProfileException if the machine refuses the value */
    private boolean holdsAtOnce(MachineStore running, String key, JsonNode value, SavedSettings before) {
        Reply.Setting reply;
        try (var display = new ProgressDisplay(environment)) {
            display.show("applying it");
            reply = running.give(new Order.Setting(key, value));
        } catch (IOException olderOrStarting) {
            return false;
        }
        if (reply.refusal() != null) {

            throw new ProfileException(key + " stays " + shown(key, value(before, key)) + ": " + reply.refusal());
        }
        return reply.holds();
    }

    private int offerRestart(MachineStore running) throws IOException, InterruptedException {
        if (new Background(environment, running).options().isEmpty()) {
            environment.println(
                    "It holds from the next start: shoal down, then shoal " + running.command() + " --background");
        } else if (environment.streams().console() instanceof Console console
                && Objects.requireNonNullElse(
                                console.readLine("It holds from the next start. Restart Shoal now? [Y/n] "), "n")
                        .strip()
                        .matches("(?i)|y|yes")) {
            return RestartCommand.restart(environment, running, WaitOptions.USUAL);
        } else {
            environment.println("It holds from the next start: shoal restart");
        }
        return CommandLine.ExitCode.OK;
    }

    /** The swarm's models load anew with it, on every machine that hears of it. */
    private void sign(MachineStore signer, String key, JsonNode value) throws IOException {
        signer.give(new Order.Configure(key, value));
        machine = new MachineStore(
                environment,
                signer.path(),
                LocalSwarmRecords.open(signer.path()).orElseThrow());
    }
}
