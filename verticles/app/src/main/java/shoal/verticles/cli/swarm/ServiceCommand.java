package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParseResult;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.service.SystemService;

/** Has the operating system start this machine's swarm by itself. */
@Command(
        name = "service",
        description = "Have this machine start Shoal by itself, also after a reboot.",
        mixinStandardHelpOptions = true,
        customSynopsis = {
            "shoal service install [--store DIR] [-- OPTION...]",
            "       shoal service uninstall",
            "       shoal service status"
        })
public final class ServiceCommand implements Callable<Integer> {
    /** What {@code systemctl status} ends with for a unit that does not run. */
    private static final int NOT_RUNNING = 3;

    private enum Action {
        INSTALL,
        UNINSTALL,
        STATUS
    }

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "ACTION",
            description =
                    "install, uninstall, or status (the default), which ends with 3 unless it is installed and runs.")
    private Action action = Action.STATUS;

    @Parameters(
            index = "1..*",
            paramLabel = "OPTION",
            description =
                    "Options of up or join for every start, such as --no-port-mapping. The settings of shoal config hold anyway.")
    private List<String> options = List.of();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SwarmStoreOption store;

    private final Environment environment;

    ServiceCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (action != Action.INSTALL && !options.isEmpty()) {
            throw new ProfileException("only shoal service install takes options of up or join.");
        }
        SystemService service = SystemService.ofSystem(environment);
        if (action == Action.INSTALL) {
            return install(service, store.find());
        }
        if (!service.isInstalled()) {
            environment.println("No service is installed."
                    + (action == Action.STATUS ? " Install one with: shoal service install" : ""));
            return action == Action.STATUS ? NOT_RUNNING : CommandLine.ExitCode.OK;
        }
        MachineStore machine = store.findIfAny().orElse(null);
        boolean isOfMachine = machine != null && service.isInstalledFor(machine.path());
        if (action == Action.UNINSTALL) {
            if (machine != null && isOfMachine) {
                DownCommand.end(environment, machine);
            }
            service.uninstall();
            environment.println("The service is removed. The swarm, its settings and its files are kept.");
            return CommandLine.ExitCode.OK;
        }
        environment.println("installed as " + service.file());
        if (machine == null || !isOfMachine) {
            environment.println("It is for another store, which that file names. Pass it with --store DIR.");
            return NOT_RUNNING;
        }
        boolean runs = machine.isRunning();
        environment.println("\"" + machine.swarmName() + "\" "
                + (runs
                        ? "runs."
                        : "does not run. shoal logs says why; start it with: shoal " + machine.command()
                                + " --background"));
        return runs ? CommandLine.ExitCode.OK : NOT_RUNNING;
    }

    private int install(SystemService service, MachineStore machine) throws IOException, InterruptedException {
        checkOptions(machine);
        if (service.isInstalled() && !service.isInstalledFor(machine.path())) {
            throw new IOException(
                    service.file() + " is there already, for another store. Remove it first: shoal service uninstall");
        }
        service.requireUsable();
        DownCommand.end(environment, machine);
        var background = new Background(environment, machine);
        EnvironmentSettings variables = new EnvironmentSettings(environment.variables());
        Map<String, String> given = variables.forService();
        var said = new StringBuilder("The service is installed. ")
                .append(service.install(background.command(options), given));
        if (!given.isEmpty()) {
            said.append(" It keeps this shell's ")
                    .append(String.join(", ", given.keySet()))
                    .append('.');
        }
        if (!variables.secrets().isEmpty()) {
            said.append(" It does not get ")
                    .append(String.join(", ", variables.secrets()))
                    .append(
                            ", since a service's file is no place for secrets. For the hub's token, run: hf auth login");
        }
        Terminal.printWrapped(environment, said.toString());
        return background.awaitStart(() -> true) ? CommandLine.ExitCode.OK : ExitCodes.FAILURE;
    }

    private void checkOptions(MachineStore machine) {
        try {
            ParseResult parsed = new CommandLine(
                            machine.book().isOwner() ? UpCommand.class : JoinCommand.class,
                            new CommandFactory(environment))
                    .parseArgs(options.toArray(String[]::new));
            if (!parsed.matchedPositionals().isEmpty()
                    || !parsed.matchedOptions().stream().allMatch(MachineOptions::holdsForOneRun)) {
                throw new ProfileException("a service starts the swarm as it was, and takes only these options: "
                        + String.join(", ", MachineOptions.FOR_ONE_RUN) + ".");
            }
        } catch (CommandLine.ParameterException wrong) {
            throw new ProfileException(ErrorLine.of(wrong) + " Try: shoal " + machine.command() + " --help");
        }
    }
}
