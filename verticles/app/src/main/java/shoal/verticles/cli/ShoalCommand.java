package shoal.verticles.cli;

import java.util.List;
import java.util.Map;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.FetchCommand;
import shoal.verticles.cli.files.LsCommand;
import shoal.verticles.cli.files.PinCommand;
import shoal.verticles.cli.files.PushCommand;
import shoal.verticles.cli.files.RehearseCommand;
import shoal.verticles.cli.files.RmCommand;
import shoal.verticles.cli.files.SeedCommand;
import shoal.verticles.cli.files.TorrentCommand;
import shoal.verticles.cli.files.TrackerCommand;
import shoal.verticles.cli.files.VerifyFileCommand;
import shoal.verticles.cli.model.ApplyTemplateCommand;
import shoal.verticles.cli.model.ChatCommand;
import shoal.verticles.cli.model.ConvertCommand;
import shoal.verticles.cli.model.GenerateCommand;
import shoal.verticles.cli.model.InspectCommand;
import shoal.verticles.cli.model.LogitsCommand;
import shoal.verticles.cli.model.MakeModelCommand;
import shoal.verticles.cli.model.PerplexityCommand;
import shoal.verticles.cli.model.PrefixCommand;
import shoal.verticles.cli.model.QuantizeCommand;
import shoal.verticles.cli.model.SplitCommand;
import shoal.verticles.cli.model.TokenizeCommand;
import shoal.verticles.cli.swarm.ConfigCommand;
import shoal.verticles.cli.swarm.DoctorCommand;
import shoal.verticles.cli.swarm.GatekeeperCommand;
import shoal.verticles.cli.swarm.InviteCommand;
import shoal.verticles.cli.swarm.JoinCommand;
import shoal.verticles.cli.swarm.LeaveCommand;
import shoal.verticles.cli.swarm.MembersCommand;
import shoal.verticles.cli.swarm.PlanCommand;
import shoal.verticles.cli.swarm.RehearseRolesCommand;
import shoal.verticles.cli.swarm.RemoveCommand;
import shoal.verticles.cli.swarm.RestCommand;
import shoal.verticles.cli.swarm.RoleCommand;
import shoal.verticles.cli.swarm.StatusCommand;
import shoal.verticles.cli.swarm.UpCommand;
import shoal.verticles.cli.swarm.VerifyCommand;

/** The root command. Without arguments it says what to type next. */
@Command(
        name = "shoal",
        description = "Ordinary machines share a language model.",
        mixinStandardHelpOptions = true,
        versionProvider = Version.class)
final class ShoalCommand implements Runnable {
    /** The commands, by the names in their annotations, in the order of the help. */
    static final List<Map.Entry<String, Class<?>>> COMMANDS = List.of(
            entry("up", UpCommand.class),
            entry("join", JoinCommand.class),
            entry("status", StatusCommand.class),
            entry("config", ConfigCommand.class),
            entry("invite", InviteCommand.class),
            entry("members", MembersCommand.class),
            entry("remove", RemoveCommand.class),
            entry("leave", LeaveCommand.class),
            entry("demo", DemoCommand.class),
            entry("rendezvous", RoleCommand.Rendezvous.class),
            entry("node", RoleCommand.Node.class),
            entry("coordinator", RoleCommand.Coordinator.class),
            entry("tracker", TrackerCommand.class),
            entry("generate", GenerateCommand.class),
            entry("chat", ChatCommand.class),
            entry("prefix", PrefixCommand.class),
            entry("apply-template", ApplyTemplateCommand.class),
            entry("split", SplitCommand.class),
            entry("tokenize", TokenizeCommand.class),
            entry("logits", LogitsCommand.class),
            entry("inspect", InspectCommand.class),
            entry("perplexity", PerplexityCommand.class),
            entry("convert", ConvertCommand.class),
            entry("quantize", QuantizeCommand.class),
            entry("make-model", MakeModelCommand.class),
            entry("torrent", TorrentCommand.class),
            entry("seed", SeedCommand.class),
            entry("rehearse", RehearseCommand.class),
            entry("rehearse-roles", RehearseRolesCommand.class),
            entry("fetch", FetchCommand.class),
            entry("push", PushCommand.class),
            entry("verify-file", VerifyFileCommand.class),
            entry("ls", LsCommand.class),
            entry("rm", RmCommand.class),
            entry("pin", PinCommand.class),
            entry("plan", PlanCommand.class),
            entry("gatekeeper", GatekeeperCommand.class),
            entry("verify", VerifyCommand.class),
            entry("pause", RestCommand.Pause.class),
            entry("resume", RestCommand.Resume.class),
            entry("doctor", DoctorCommand.class),
            entry("completion", CompletionCommand.class));

    private static final String WELCOME = """
            Shoal lets ordinary machines share a language model. Type one of these:

              shoal demo
                  starts a swarm on this machine, which tells a story

              shoal up hf.co/HuggingFaceTB/SmolLM2-135M-Instruct
                  downloads a small model (269 MB), and serves a chat page and the API

            shoal --help lists all commands.
            """;

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @Option(
            names = "--log-level",
            scope = CommandLine.ScopeType.INHERIT,
            description = "error, warn, info, debug or trace.",
            paramLabel = "LEVEL")
    void logLevel(String level) {
        if (!List.of("error", "warn", "info", "debug", "trace").contains(level)) {
            throw new CommandLine.ParameterException(
                    spec.commandLine(), "--log-level is '" + level + "', allowed are error, warn, info, debug, trace.");
        }
        System.setProperty(ConsoleLog.LEVEL_SET, level);
        ConsoleLog.setLevel(level);
    }

    private static Map.Entry<String, Class<?>> entry(String name, Class<?> command) {
        return Map.entry(name, command);
    }

    /** Builds the command line for these words. Only the named command is built, since building all takes longer than a small transfer. */
    static CommandLine line(String[] args) {
        var line = new CommandLine(new ShoalCommand());
        boolean named = args.length > 0
                && COMMANDS.stream().anyMatch(command -> command.getKey().equals(args[0]));
        for (Map.Entry<String, Class<?>> command : COMMANDS) {
            if (!named || command.getKey().equals(args[0])) {
                line.addSubcommand(command.getKey(), command.getValue());
            }
        }
        return line;
    }

    @Override
    public void run() {
        System.out.print(WELCOME);
    }
}
