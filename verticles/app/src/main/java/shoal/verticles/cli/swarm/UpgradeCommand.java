package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import shoal.bridge.library.NativeLibrary;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.install.Installation;
import shoal.verticles.install.ProgramFiles;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import shoal.verticles.service.OwnProgram;
import shoal.verticles.service.SystemService;

/** Replaces this machine's Shoal by an administrator's newer one. Only this command does that, and never an order of another machine. */
@Command(
        name = "upgrade",
        description = "Take an administrator's newer Shoal, and start it.",
        mixinStandardHelpOptions = true)
public final class UpgradeCommand implements Callable<Integer> {
    private static final Duration POLL = Duration.ofMillis(50);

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
                    "upgrade needs Linux or macOS, and a home folder. On Windows, run shoal down, and paste the PowerShell line that shoal invite --install prints on an administrator's machine.");
        }
        var newest = machine.give(new Order.Programs()).offers().entrySet().stream()
                .max(Map.Entry.comparingByValue(Installation.BY_AGE))
                .orElseThrow(
                        () -> new IOException(
                                machine.book().administrators().stream()
                                                .allMatch(machine.book().machine()::equals)
                                        ? "this machine is the only administrator, and the others upgrade from it. Install a newer package here, and run shoal restart."
                                        : "no administrator offers Shoal: their machines are off. Switch one on, and try again."));
        Reply.Program program = newest.getValue();
        Path jar = OwnProgram.newestJar(environment).orElse(ProgramFiles.ownJar());
        if (!Installation.isNewer(program, jar) && !Installation.bringsKernels(program, jar)) {
            environment.println("No administrator has a newer Shoal than this one, " + Version.number() + ".");
            return CommandLine.ExitCode.OK;
        }
        if (Installation.takesKernelsAway(program, jar)) {
            throw new IOException("the administrator's Shoal has no native kernels for " + NativeLibrary.platform()
                    + ", and would be slower here, so nothing is changed. Run ./shoal kernels "
                    + NativeLibrary.platform()
                    + " in its clone, and upgrade again.");
        }
        return upgrade(machine, new Installation(home), newest.getKey(), program, limit);
    }

    private int upgrade(
            MachineStore machine, Installation installation, String from, Reply.Program program, Duration limit)
            throws IOException, InterruptedException {
        var background = new Background(environment, machine);
        Background.Start how = background.lastStart();
        background.tellLostVariables(how);
        var finish = new ArrayList<String>();
        if (how.asService()) {
            SystemService service = SystemService.ofSystem(environment);
            if (!service.isInstalledFor(
                    machine.path(), List.of(installation.link().toString()))) {
                throw new IOException(
                        "the service starts a Shoal that upgrade leaves alone. Upgrade that as you installed it; or run shoal service uninstall, start Shoal with --background, upgrade, and install the service again.");
            }
            finish.addAll(service.outsideLogin());
        }
        finish.addAll(OwnProgram.command(environment));
        try (FileChannel _ = installation.lock();
                var display = new ProgressDisplay(environment)) {
            Path launcher = fetch(machine, installation, from, program);
            if (!runs(launcher.resolveSibling("../lib/runtime/bin/java"))) {
                Installation.dropRuntime(launcher);
            }
            finish.addAll(List.of(
                    "finish-upgrade",
                    launcher.toString(),
                    program.version(),
                    "--store",
                    machine.path().toString()));
            DownCommand.awaitAnswers(display, machine, limit);
            display.show("");
        }
        int exitCode = follow(finish, machine.path().resolve("upgrade.log"));
        if (exitCode == CommandLine.ExitCode.OK
                && OwnProgram.onPath(environment)
                        .filter(Files::isExecutable)
                        .findFirst()
                        .filter(installation.link()::equals)
                        .isEmpty()) {
            Terminal.printWrapped(
                    environment, "Call it as " + installation.link() + ", or put that folder first in your PATH.");
        }
        return exitCode;
    }

    /** Repeats the command's lines, which go through a file, since a pipe would break with this process. Returns its exit code. */
    private int follow(List<String> command, Path output) throws IOException, InterruptedException {
        Process process = environment
                .lifetime()
                .spawn(environment.child(command).redirectErrorStream(true).redirectOutput(output.toFile()));
        process.getOutputStream().close();
        Lifetime.Hook leaving = environment
                .lifetime()
                .atExit(
                        "upgrade",
                        () -> environment.note(
                                "\nOnce it has handed over, the upgrade goes on alone. shoal logs says how it ends."));
        try {
            int shown = 0;
            for (boolean hasEnded = false; !hasEnded; ) {
                hasEnded = process.waitFor(POLL);
                String text = new String(Files.readAllBytes(output), StandardCharsets.UTF_8);
                int end = text.lastIndexOf('\n') + 1;
                for (String line : text.substring(shown, end).lines().toList()) {
                    if (line.startsWith("shoal: ")) {
                        Terminal.noteWrapped(environment, line);
                    } else {
                        Terminal.printWrapped(environment, line);
                    }
                }
                shown = end;
            }
            return process.exitValue();
        } finally {
            leaving.cancel();
        }
    }

    private Path fetch(MachineStore machine, Installation installation, String from, Reply.Program program)
            throws IOException {
        try (var orders = new AdminClient(environment, machine.path(), "shoal " + Version.number());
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
}
