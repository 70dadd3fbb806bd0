package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.core.models.ModelEntry;
import shoal.core.people.Person;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.prefix.PrefixStore;

/** Deletes the records of a swarm that this machine has left. */
@Command(
        name = "forget",
        description = "List the swarms that this machine has left, or delete what it has kept of one.",
        mixinStandardHelpOptions = true)
public final class ForgetCommand implements Callable<Integer> {
    private static final int SHOWN_DIGITS = 8;

    @Parameters(arity = "0..1", paramLabel = "SWARM", description = "Its name or its id, as shoal forget lists them.")
    private @Nullable String typed;

    @Option(
            names = {"-y", "--yes"},
            description = "Delete without a question.")
    private boolean yes;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    private record Kept(SwarmStore store, SwarmStore.Aside swarm) {
        String name() {
            return swarm.book() instanceof LocalSwarmRecords book
                    ? book.roster().charter().name()
                    : "unknown";
        }

        String id() {
            return swarm.id().substring(0, Math.min(SHOWN_DIGITS, swarm.id().length()));
        }

        List<String> models() {
            return swarm.models().listed().stream().map(ModelEntry::name).toList();
        }

        List<String> people() {
            return swarm.people().persons().values().stream()
                    .map(Person::name)
                    .sorted()
                    .toList();
        }
    }

    ForgetCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        var all = new ArrayList<Kept>();
        for (String folder : List.of("", MachineStore.OWNER, MachineStore.MEMBER)) {
            var swarms = new SwarmStore(store.root().resolve(folder));
            swarms.deleteCachesLeftBehind();
            swarms.aside().forEach(swarm -> all.add(new Kept(swarms, swarm)));
        }
        if (typed == null) {
            environment.println(
                    all.isEmpty()
                            ? "This machine keeps nothing of an earlier swarm. Only models' files may remain."
                            : table(all));
            return CommandLine.ExitCode.OK;
        }
        List<Kept> meant = all.stream()
                .filter(each -> each.name().equalsIgnoreCase(typed) || each.id().equalsIgnoreCase(typed))
                .toList();
        if (meant.size() != 1) {
            throw new IOException("this machine has left " + (meant.isEmpty() ? "no swarm" : "several swarms")
                    + " called '" + typed + "'. Name an id from the list of: shoal forget");
        }
        forget(meant.getFirst());
        return CommandLine.ExitCode.OK;
    }

    private String table(List<Kept> all) {
        return Columns.of(
                TerminalSize.now(environment),
                Stream.concat(
                                Stream.of(List.of("SWARM", "ID", "MODELS", "PEOPLE")),
                                all.stream()
                                        .map(each -> List.of(
                                                each.name(),
                                                each.id(),
                                                String.valueOf(each.models().size()),
                                                String.valueOf(each.people().size()))))
                        .toList());
    }

    private void forget(Kept kept) throws IOException {
        say("This deletes what this machine has kept of \"" + kept.name() + "\":");
        say("- its members, their removals, its settings and its certificates");
        say("- any cached conversations that an earlier Shoal has left");
        if (!kept.people().isEmpty()) {
            say("- the keys of " + String.join(", ", kept.people()));
        }
        if (!kept.models().isEmpty()) {
            say("- the names, system prompts and parameters of " + String.join(", ", kept.models())
                    + ". Their files stay.");
        }
        if (!yes && !(environment.isInteractive() && Terminal.confirms(environment, "Delete that?"))) {
            throw new IOException("nothing is deleted. To do it without a question, pass --yes.");
        }
        PrefixStore.deleteUnowned(kept.store.caches());
        kept.store.forget(kept.swarm);
        say("\"" + kept.name() + "\" is forgotten.");
    }

    private void say(String line) {
        Terminal.printWrapped(environment, ErrorLine.printable(line));
    }
}
