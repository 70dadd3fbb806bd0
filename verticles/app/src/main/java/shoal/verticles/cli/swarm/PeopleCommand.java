package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.RecordReplies;
import shoal.verticles.order.Order;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;

/** Lists, adds, changes and removes the people whom the swarm serves. */
@Command(
        name = "people",
        description = "Give people keys of their own, for phones and apps; list or remove them.",
        customSynopsis = {
            "shoal people",
            "       shoal people add NAME [--key] [--device NAME] [RIGHTS]",
            "       shoal people set NAME RIGHTS",
            "       shoal people remove NAME [--device NAME]"
        },
        footer = "%nRIGHTS are --manage and --daily-tokens. For a further device, add a name again.",
        mixinStandardHelpOptions = true)
public final class PeopleCommand implements Callable<Integer> {
    private static final long MOST_DAILY_TOKENS = 1L << 40;

    private enum Action {
        LIST,
        ADD("--key", "--device", "--manage", "--daily-tokens"),
        SET("--manage", "--daily-tokens"),
        REMOVE("--device");

        @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable.
        private final List<String> options;

        Action(String... options) {
            this.options = List.of(options);
        }
    }

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "ACTION",
            description = "list (the default), add, set or remove.")
    private Action action = Action.LIST;

    @Parameters(index = "1..*", paramLabel = "NAME", description = "The person's name.")
    private List<String> words = List.of();

    @Option(names = "--key", description = "Print a key for an app or an agent, instead of a link.")
    private boolean key;

    @Option(
            names = "--device",
            paramLabel = "NAME",
            description = "What to call the new device, or the only one to remove.")
    private @Nullable String device;

    @Option(
            names = "--manage",
            negatable = true,
            description = "Let the person also pull, copy, unload and delete models.")
    private @Nullable Boolean mayManage;

    @Option(
            names = "--daily-tokens",
            paramLabel = "N",
            description = "The tokens that the person may use a day, such as 50000, or none.")
    private @Nullable String dailyTokens;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    private final Environment environment;

    PeopleCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        requireFits(action.name().toLowerCase(Locale.ROOT));
        String name = String.join(" ", words);
        Long limit = dailyTokens == null ? null : Long.valueOf(tokens(dailyTokens));
        MachineStore machine = store.find();
        switch (action) {
            case LIST -> {
                Reply.People all = machine.isRunning()
                        ? machine.give(new Order.People())
                        : RecordReplies.people(machine.book().people());
                long now = machine.book().people().nowSeconds();
                environment.println(
                        jsonOption.isJson()
                                ? OrderCodec.json(all.people())
                                : PeopleText.table(all.people(), now, TerminalSize.now(environment)));
            }
            case ADD -> {
                Reply.AddedPerson added = machine.give(new Order.AddPerson(name, key, device, mayManage, limit));
                if (jsonOption.isJson()) {
                    environment.println(OrderCodec.json(added));
                } else {
                    PeopleText.printAdded(environment, added);
                }
            }
            case SET -> print(machine.give(new Order.SetPerson(name, mayManage, limit)), PeopleText::rights);
            case REMOVE ->
                print(machine.give(new Order.RemovePerson(name, device)), gone -> PeopleText.removed(gone, device));
        }
        return CommandLine.ExitCode.OK;
    }

    private <R extends Reply> void print(R reply, Function<R, String> text) {
        environment.println(
                jsonOption.isJson()
                        ? OrderCodec.json(reply)
                        : TerminalSize.now(environment).wrap(text.apply(reply)));
    }

    private void requireFits(String verb) {
        for (String option : Action.ADD.options) {
            if (!action.options.contains(option)
                    && spec.commandLine().getParseResult().hasMatchedOption(option)) {
                throw new ProfileException(option + " does not go with shoal people " + verb + ". Leave it out.");
            }
        }
        if (words.isEmpty() != (action == Action.LIST)) {
            throw new ProfileException(
                    words.isEmpty()
                            ? "name the person: shoal people " + verb + " NAME"
                            : "shoal people list takes no name.");
        }
        if (action == Action.SET && mayManage == null && dailyTokens == null) {
            throw new ProfileException("say what to set: --manage, --no-manage or --daily-tokens N.");
        }
        if (device != null && device.isBlank()) {
            throw new ProfileException("--device is empty. The devices are listed by: shoal people");
        }
    }

    /** Zero could mean no tokens or no limit, so it is refused. */
    private static long tokens(String typed) {
        if (List.of("none", "off", "unlimited").contains(typed.strip().toLowerCase(Locale.ROOT))) {
            return 0;
        }
        if (Amounts.count(typed) instanceof Long count && count > 0 && count <= MOST_DAILY_TOKENS) {
            return count;
        }
        throw new ProfileException(
                "--daily-tokens is '" + typed + "'; write a number above 0, such as 50000, or none.");
    }
}
