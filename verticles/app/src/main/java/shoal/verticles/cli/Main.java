package shoal.verticles.cli;

import java.nio.file.Path;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import picocli.CommandLine.Model.OptionSpec;
import shoal.bridge.library.LibraryLoading;
import shoal.bridge.library.ProcessEnd;
import shoal.bridge.library.Windows;
import shoal.bridge.library.WindowsPower;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.Suggestion;
import shoal.verticles.environment.Environment;

/**
 * The program, once the JVM has what it needs ({@link Relaunch}). Every failure that a user can cause ends as one line and an exit code
 * other than 0.
 */
public final class Main {
    private Main() {}

    public static void main(String[] args) {
        ProcessEnd.claim();
        Environment environment = Environment.ofProcess();
        ConsoleLog.adoptOtherThreads(environment);
        Locale.setDefault(Locale.ROOT); // Libraries format numbers and fold case in the default locale.
        // The engine logs through the JDK, whose own format takes two lines.
        System.getProperties().putIfAbsent("java.util.logging.SimpleFormatter.format", "%5$s%6$s%n");
        // Vert.x would make a cache folder for files of the class path, which a killed process leaves behind.
        System.setProperty("vertx.disableFileCPResolving", "true");
        // Vert.x's own resolver knows no names of mDNS or a VPN, and since 5.2.4 its close can hang on a dial that
        // begins meanwhile.
        System.setProperty("vertx.disableDnsResolver", "true");
        if (Windows.IS_HERE) {
            WindowsPower.declineThrottling();
        }
        // Netty would use the temporary folder, whoever can write it, and on Windows leave a copy behind at each start.
        System.getProperties()
                .putIfAbsent("io.netty.native.workdir", LibraryLoading.folder().toString());
        if (Relaunch.isTransfer(args)) {
            CommandPeer.beginBeforehand();
        }

        VectorModule.restartBy(() -> Relaunch.withVectors(args));
        HeadStart.begin(args);
        Output output = Output.install(environment);
        Thread.setDefaultUncaughtExceptionHandler(
                (thread, failure) -> UncaughtFailures.report(thread, failure, environment.err()));
        environment.lifetime().exit(output.end(run(environment, args)));
    }

    public static int run(Environment environment, String[] args) {
        ConsoleLog.adopt(environment);
        environment.throttle().adopt();
        CommandLine line = ShoalCommand.line(environment, args);
        line.setCaseInsensitiveEnumValuesAllowed(true);
        line.setExpandAtFiles(false); // a prompt may begin with @, and --json-schema reads @FILE itself
        line.registerConverter(Path.class, typed -> path(environment, typed));
        registerNumber(
                line,
                int.class,
                Integer.class,
                text -> Integer.valueOf(Objects.toString(Amounts.count(text), text)),
                "whole number");
        registerNumber(line, long.class, Long.class, Long::valueOf, "whole number");
        registerNumber(line, float.class, Float.class, Float::valueOf, "number");
        line.setParameterExceptionHandler((failure, _) -> {
            environment.note("shoal: " + WebAddress.redact(ErrorLine.of(failure)) + suggestion(failure) + " Try: shoal "
                    + (failure.getCommandLine().getCommandName().equals("shoal")
                            ? ""
                            : failure.getCommandLine().getCommandName() + " ")
                    + "--help");
            return ExitCodes.USAGE;
        });
        line.setExecutionExceptionHandler((failure, _, _) -> {
            if (failure instanceof Output.Lost) {
                return ExitCodes.FAILURE;
            }
            fail(environment, ErrorLine.of(failure));
            if (isBug(failure)) {
                LoggerFactory.getLogger(Main.class).debug("the failure's origin", failure);
            }
            return failure instanceof ProfileException ? ExitCodes.USAGE : ExitCodes.FAILURE;
        });
        line.setExecutionStrategy(parsed -> {
            Relaunch.withFastHashing(args);
            addVectorsIfNeeded(parsed.subcommand());
            return new CommandLine.RunLast().execute(parsed);
        });
        return line.execute(args);
    }

    /** Roles and machines decide by their profiles. */
    private static void addVectorsIfNeeded(CommandLine.@Nullable ParseResult command) {
        if (command == null || command.isUsageHelpRequested()) {
            return;
        }
        if (command.commandSpec().name().equals("doctor")) {
            VectorModule.require();
        } else if (command.commandSpec().findOption("--kernels") != null && !command.hasMatchedOption("--at")
                || command.commandSpec().name().equals("verify")) {
            VectorModule.requireFor(command.matchedOptionValue("--kernels", ""));
        }
    }

    private static void fail(Environment environment, String line) {
        Terminal.noteWrapped(environment, "shoal: " + line);
    }

    private static String suggestion(CommandLine.ParameterException failure) {
        if (!(failure instanceof CommandLine.UnmatchedArgumentException unknown)
                || unknown.getUnmatched().isEmpty()) {
            return "";
        }
        String word = unknown.getUnmatched().getFirst();
        CommandLine command = failure.getCommandLine();
        return word.startsWith("--")
                ? Suggestion.of(
                        word.replaceFirst("(?s)=.*", ""),
                        command.getCommandSpec().options().stream()
                                .filter(option -> !option.hidden())
                                .map(OptionSpec::longestName)
                                .toList())
                : command.getParent() == null ? ShoalCommand.suggestion(word) : "";
    }

    private static Path path(Environment environment, String typed) {
        try {
            return environment.path(typed);
        } catch (ProfileException noHome) {
            throw new CommandLine.TypeConversionException(noHome.getMessage());
        }
    }

    private static <N> void registerNumber(
            CommandLine line, Class<N> primitive, Class<N> boxed, Function<String, N> parse, String kind) {
        CommandLine.ITypeConverter<N> converter = text -> {
            try {
                return parse.apply(text);
            } catch (NumberFormatException notANumber) {
                throw new CommandLine.TypeConversionException("'" + text + "' is no " + kind + ".");
            }
        };
        line.registerConverter(primitive, converter);
        line.registerConverter(boxed, converter);
    }

    private static boolean isBug(Throwable failure) {
        return !(failure instanceof ProfileException || failure instanceof MalformedException);
    }
}
