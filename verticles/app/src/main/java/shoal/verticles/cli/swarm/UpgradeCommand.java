package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.install.Installation;
import shoal.verticles.install.ProgramFiles;
import shoal.verticles.machine.Orders;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.service.OwnProgram;
import shoal.verticles.service.UserService;

/** Replaces this machine's Shoal by an administrator's newer one. Only this command does that, and never an order of another machine. */
@Command(
        name = "upgrade",
        description = "Take an administrator's newer Shoal, and start it.",
        mixinStandardHelpOptions = true)
public final class UpgradeCommand implements Callable<Integer> {
    @Mixin
    private final SwarmStoreOption store;

    @Mixin
    private final WaitOptions waiting = new WaitOptions();

    private final Environment environment;

    UpgradeCommand(Environment environment) {
        this.environment = environment;
        store = new SwarmStoreOption(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Duration limit = waiting.limit();
        MachineStore machine = store.find();
        machine.requireRunning();
        if (System.getProperty("os.name").startsWith("Windows")
                || !(environment.home().directory() instanceof Path home)) {
            throw new IOException(
                    "upgrade needs Linux or macOS, and a home folder. Here, take the jar whose address shoal invite --install prints on an administrator's machine.");
        }
        var newest = machine.give(new Order.Programs()).offers().entrySet().stream()
                .max(Map.Entry.comparingByValue(Installation.BY_AGE))
                .orElseThrow(
                        () -> new IOException(
                                machine.book().administrators().stream()
                                                .allMatch(machine.book().machine()::equals)
                                        ? "this machine is the only administrator, and the others upgrade from it. Install a newer package here, and run shoal restart."
                                        : "no administrator offers Shoal: their machines are off, or run an earlier version. Switch one on, and try again."));
        if (!Installation.isNewer(
                newest.getValue(), OwnProgram.newestJar(environment).orElse(ProgramFiles.ownJar()))) {
            environment.println("No administrator has a newer Shoal than this one, " + Version.number() + ".");
            return CommandLine.ExitCode.OK;
        }
        var installation = new Installation(home);
        try (FileChannel _ = installation.lock()) {
            upgrade(machine, installation, newest.getKey(), newest.getValue(), limit);
        }
        return CommandLine.ExitCode.OK;
    }

    private void upgrade(
            MachineStore machine, Installation installation, String from, Reply.Program program, Duration limit)
            throws IOException, InterruptedException {
        var background = new Background(environment, machine);
        Background.Start how = background.lastStart();
        List<String> earlier = OwnProgram.command(environment);
        List<String> linked = List.of(installation.link().toString());
        if (how.asService() && !UserService.ofSystem(environment).isInstalledFor(machine.path(), linked)) {
            throw new IOException(
                    "the service starts a Shoal that upgrade leaves alone. Upgrade that as you installed it; or run shoal service uninstall, start Shoal with --background, upgrade, and install the service again.");
        }
        Path launcher = fetch(machine, installation, from, program);
        if (!runs(launcher.resolveSibling("../lib/runtime/bin/java"))) {
            Installation.dropRuntime(launcher);
        }
        Path before = installation.use(launcher);
        Lifetime.Hook undo = environment.lifetime().atExit("upgrade", () -> {
            try {
                installation.use(before);
                environment.note("The upgrade is called off. If Shoal is down: shoal " + machine.command() + " -d");
            } catch (IOException failed) {
                throw new UncheckedIOException(failed);
            }
        });
        environment.println("handing over, and starting Shoal " + program.version() + " …");
        boolean hasStarted = starts(background, how, linked, limit);
        undo.cancel();
        if (!hasStarted) {
            installation.use(before);
            environment.println("going back to Shoal " + Version.number() + " …");
            boolean isBack = background.restart(how, earlier, Duration.ZERO);
            throw new IOException("Shoal " + program.version() + " did not start"
                    + (isBack ? ", so this machine runs " + Version.number() + " again" : ", nor did the earlier one")
                    + ". shoal logs says why.");
        }
        installation.keepOnly(launcher, ProgramFiles.ownJar());
        environment.println("This machine runs Shoal " + program.version() + " now.");
        if (OwnProgram.onPath(environment)
                .filter(Files::isExecutable)
                .findFirst()
                .filter(installation.link()::equals)
                .isEmpty()) {
            Terminal.printWrapped(
                    environment, "Call it as " + installation.link() + ", or put that folder first in your PATH.");
        }
    }

    private Path fetch(MachineStore machine, Installation installation, String from, Reply.Program program)
            throws IOException {
        try (var orders = new Orders(environment, machine.path(), "shoal " + Version.number());
                var bar = new ProgressDisplay(environment)) {
            return installation.fetch(
                    program,
                    (path, offset) -> {
                        try {
                            return Base64.getDecoder()
                                    .decode(orders.give(new Order.ProgramPart(from, path, offset))
                                            .base64());
                        } catch (IOException broken) {
                            throw new IOException(
                                    "the download broke off, and nothing is changed. Run shoal upgrade again. The cause: "
                                            + broken.getMessage(),
                                    broken);
                        }
                    },
                    bar::tell);
        }
    }

    private boolean runs(Path java) throws InterruptedException {
        try {
            return environment
                            .child(List.of(java.toString(), "-version"))
                            .redirectErrorStream(true)
                            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                            .start()
                            .waitFor()
                    == 0;
        } catch (IOException otherCLibrary) {
            return false;
        }
    }

    private static boolean starts(Background background, Background.Start how, List<String> program, Duration limit)
            throws InterruptedException {
        try {
            return background.restart(how, program, limit);
        } catch (IOException failed) {
            return false;
        }
    }
}
