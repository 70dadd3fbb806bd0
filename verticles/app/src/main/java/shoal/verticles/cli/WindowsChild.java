package shoal.verticles.cli;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.bridge.library.Windows;
import shoal.bridge.library.WindowsConsole;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.environment.Environment;
import shoal.verticles.service.Restarts;
import shoal.verticles.service.SystemService;

/** Windows has no {@code execv}, so {@link Relaunch} starts a second JVM. This makes the two behave as one process. */
final class WindowsChild {
    private static final String PARENT = "shoal.parent";

    /** Marks an argument in Base64. A second command line would drop quotes, expand wildcards and lose letters. */
    private static final String ENCODED = "+";

    private WindowsChild() {}

    /**
     * Returns the child's exit code.
     *
     * @param java the program and its flags
     * @param rest the class path, the class and its arguments
     * @param typed those arguments as they were given
     */
    static int run(List<String> java, List<String> rest, List<String> typed) throws IOException, InterruptedException {
        var command = new ArrayList<>(java);
        command.addAll(1, List.of("-Dstdout.encoding=UTF-8", "-Dstderr.encoding=UTF-8"));
        command.add("-D" + PARENT + "=" + ProcessHandle.current().pid());
        command.addAll(rest);
        // A JVM that is a child itself leaves that to the first.
        Optional<Path> store =
                Long.getLong(PARENT) == null ? Restarts.storeOfService(typed, System.getenv()) : Optional.empty();
        return store.isPresent() ? Restarts.keepRunning(store.get(), () -> runOnce(command)) : runOnce(command);
    }

    private static int runOnce(List<String> command) throws IOException, InterruptedException {
        try (var _ = WindowsConsole.useUtf8AndAnsi()) {
            var builder = new ProcessBuilder(command).inheritIO();
            builder.environment().putAll(SystemService.variablesOf(System.getProperties()));
            Process child = builder.start();
            Environment.ofProcess()
                    .lifetime()
                    .onSignal("INT", () -> {}); // Both get Ctrl-C, and the child decides whether it means the end.
            return child.waitFor();
        }
    }

    /** Returns the arguments as they were typed. From now on a child ends when its parent is killed. */
    static String[] begin(String[] args) {
        Long parent = Long.getLong(PARENT);
        if (parent == null) {
            try {
                return asTyped(args, Windows.commandLine());
            } catch (IOException noNativeAccess) {
                return args;
            }
        }
        Thread.ofPlatform().daemon().name("parent").start(() -> {
            ProcessHandle.of(parent).ifPresent(process -> process.onExit().join());
            Runtime.getRuntime().exit(ExitCodes.FAILURE);
        });
        return Stream.of(args).map(WindowsChild::decode).toArray(String[]::new);
    }

    /** Java's own arguments serve where no letter can be lost, since only they have their wildcards expanded. */
    static String[] asTyped(String[] args, List<String> commandLine) {
        int first = args.length == 0 ? -1 : commandLine.indexOf(args[0]);
        List<String> typed = first < 1 ? List.of() : commandLine.subList(first, commandLine.size());
        return String.join("", typed).matches("\\p{ASCII}*") ? args : typed.toArray(String[]::new);
    }

    static String encode(String argument) {
        return argument.matches("[\\w.:/=,-]+")
                ? argument
                : ENCODED + Base64.getUrlEncoder().encodeToString(argument.getBytes(StandardCharsets.UTF_8));
    }

    static String decode(String argument) {
        return argument.startsWith(ENCODED)
                ? new String(
                        Base64.getUrlDecoder().decode(argument.substring(ENCODED.length())), StandardCharsets.UTF_8)
                : argument;
    }
}
