package shoal.verticles.cli;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.Terminal;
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
import shoal.verticles.cli.machine.CancelCommand;
import shoal.verticles.cli.machine.CpCommand;
import shoal.verticles.cli.machine.CreateCommand;
import shoal.verticles.cli.machine.LaunchCommand;
import shoal.verticles.cli.machine.ListCommand;
import shoal.verticles.cli.machine.PsCommand;
import shoal.verticles.cli.machine.PullCommand;
import shoal.verticles.cli.machine.ShowCommand;
import shoal.verticles.cli.machine.StopCommand;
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
import shoal.verticles.cli.model.ReadCommand;
import shoal.verticles.cli.model.RunCommand;
import shoal.verticles.cli.model.SplitCommand;
import shoal.verticles.cli.model.TokenizeCommand;
import shoal.verticles.cli.swarm.AdminCommand;
import shoal.verticles.cli.swarm.ConfigCommand;
import shoal.verticles.cli.swarm.DoctorCommand;
import shoal.verticles.cli.swarm.DownCommand;
import shoal.verticles.cli.swarm.FinishUpgradeCommand;
import shoal.verticles.cli.swarm.ForgetCommand;
import shoal.verticles.cli.swarm.GatekeeperCommand;
import shoal.verticles.cli.swarm.GpuCommand;
import shoal.verticles.cli.swarm.InviteCommand;
import shoal.verticles.cli.swarm.JoinCommand;
import shoal.verticles.cli.swarm.LeaveCommand;
import shoal.verticles.cli.swarm.LogsCommand;
import shoal.verticles.cli.swarm.MembersCommand;
import shoal.verticles.cli.swarm.PeopleCommand;
import shoal.verticles.cli.swarm.PlanCommand;
import shoal.verticles.cli.swarm.RehearseMachineCommand;
import shoal.verticles.cli.swarm.RehearseRolesCommand;
import shoal.verticles.cli.swarm.RemoveCommand;
import shoal.verticles.cli.swarm.RestCommand;
import shoal.verticles.cli.swarm.RestartCommand;
import shoal.verticles.cli.swarm.RoleCommand;
import shoal.verticles.cli.swarm.SearchCommand;
import shoal.verticles.cli.swarm.ServiceCommand;
import shoal.verticles.cli.swarm.StatusCommand;
import shoal.verticles.cli.swarm.UpCommand;
import shoal.verticles.cli.swarm.UpgradeCommand;
import shoal.verticles.cli.swarm.VerifyCommand;
import shoal.verticles.config.Suggestion;
import shoal.verticles.environment.Environment;

/** The root command. Without arguments it says what to type next. */
@Command(
        name = "shoal",
        description = "Ordinary machines share a language model.",
        mixinStandardHelpOptions = true,
        versionProvider = Version.class)
final class ShoalCommand implements Runnable {
    private record Group(String title, List<Map.Entry<String, Class<?>>> commands) {}

    /** The commands, by the names in their annotations, in the order of the help. */
    private static final List<Group> GROUPS = List.of(
            new Group(
                    "Every day",
                    List.of(
                            entry("up", UpCommand.class),
                            entry("invite", InviteCommand.class),
                            entry("join", JoinCommand.class),
                            entry("people", PeopleCommand.class),
                            entry("run", RunCommand.class),
                            entry("status", StatusCommand.class),
                            entry("down", DownCommand.class),
                            entry("launch", LaunchCommand.class),
                            entry("search", SearchCommand.class),
                            entry("pull", PullCommand.class),
                            entry("list", ListCommand.class),
                            entry("ps", PsCommand.class),
                            entry("show", ShowCommand.class),
                            entry("stop", StopCommand.class),
                            entry("rm", RmCommand.class))),
            new Group(
                    "This machine",
                    List.of(
                            entry("config", ConfigCommand.class),
                            entry("service", ServiceCommand.class),
                            entry("logs", LogsCommand.class),
                            entry("doctor", DoctorCommand.class),
                            entry("gpu", GpuCommand.class),
                            entry("restart", RestartCommand.class),
                            entry("upgrade", UpgradeCommand.class),
                            entry("pause", RestCommand.Pause.class),
                            entry("resume", RestCommand.Resume.class),
                            entry("leave", LeaveCommand.class),
                            entry("forget", ForgetCommand.class))),
            new Group(
                    "The swarm",
                    List.of(
                            entry("members", MembersCommand.class),
                            entry("remove", RemoveCommand.class),
                            entry("admin", AdminCommand.class),
                            entry("cancel", CancelCommand.class),
                            entry("cp", CpCommand.class),
                            entry("create", CreateCommand.class),
                            entry("plan", PlanCommand.class),
                            entry("verify", VerifyCommand.class),
                            entry("demo", DemoCommand.class))),
            new Group(
                    "Model files",
                    List.of(
                            entry("chat", ChatCommand.class),
                            entry("generate", GenerateCommand.class),
                            entry("ls", LsCommand.class),
                            entry("pin", PinCommand.class),
                            entry("inspect", InspectCommand.class),
                            entry("convert", ConvertCommand.class),
                            entry("quantize", QuantizeCommand.class),
                            entry("prefix", PrefixCommand.class))),
            new Group(
                    "Looking into a model",
                    List.of(
                            entry("read", ReadCommand.class),
                            entry("tokenize", TokenizeCommand.class),
                            entry("apply-template", ApplyTemplateCommand.class),
                            entry("logits", LogitsCommand.class),
                            entry("perplexity", PerplexityCommand.class),
                            entry("gatekeeper", GatekeeperCommand.class),
                            entry("split", SplitCommand.class),
                            entry("make-model", MakeModelCommand.class))),
            new Group(
                    "Files and torrents",
                    List.of(
                            entry("fetch", FetchCommand.class),
                            entry("seed", SeedCommand.class),
                            entry("push", PushCommand.class),
                            entry("torrent", TorrentCommand.class),
                            entry("verify-file", VerifyFileCommand.class))),
            new Group(
                    "Roles, run apart from profiles",
                    List.of(
                            entry("rendezvous", RoleCommand.Rendezvous.class),
                            entry("node", RoleCommand.Node.class),
                            entry("coordinator", RoleCommand.Coordinator.class),
                            entry("tracker", TrackerCommand.class))),
            new Group(
                    "Other",
                    List.of(
                            entry("completion", CompletionCommand.class),
                            entry("finish-upgrade", FinishUpgradeCommand.class),
                            entry("rehearse", RehearseCommand.class),
                            entry("rehearse-machine", RehearseMachineCommand.class),
                            entry("rehearse-roles", RehearseRolesCommand.class))));

    static final List<Map.Entry<String, Class<?>>> COMMANDS =
            GROUPS.stream().flatMap(group -> group.commands().stream()).toList();

    /** What users of other programs type, and the nearest command here. */
    private static final Map<String, String> ELSEWHERE =
            Map.of("start", "up", "delete", "rm", "unload", "stop", "version", "--version", "help", "--help");

    private static final List<String> WITHOUT_COMMANDS = List.of("--help", "-h", "--version", "-V");

    private static final String SHORT_SECTION = "short";

    private static final String WELCOME = """
            Shoal lets ordinary machines share a language model. Type one of these:

              shoal demo
                  starts a swarm on this machine, which tells a story

              shoal run smollm2:135m
                  downloads a small model (269 MB), and chats with it

              shoal up -d
                  starts a swarm for your machines to join, with a chat page and the API

            shoal --help lists the everyday commands.
            """;

    /** It must fit a screen of 80 by 24, with the shell's prompt below it. */
    private static final String SHORT_HELP = """
              shoal up -d         start a swarm on this machine, with a chat page and an API
              shoal invite        make a code with which another machine joins
              shoal join CODE -d  let this machine join a swarm
              shoal people        let phones and apps ask: shoal people add NAME
              shoal run MODEL     chat with a model, which is pulled and loaded as needed
              shoal status        show the swarm's machines and what they do
              shoal down          end Shoal on this machine

              shoal launch AGENT  start claude, codex, opencode, qwen or pi on the swarm
              shoal search        find models, and see which of them fit
              shoal pull MODEL    add a model to the swarm
              shoal list          list the swarm's models; ps lists the loaded ones
              shoal show MODEL    describe a model
              shoal create NAME   make a model from a Modelfile; cp copies one
              shoal stop MODEL    unload a model; rm deletes it

              shoal config        show or change this machine's settings
              shoal service       have Shoal start by itself
              shoal logs          show what Shoal says in the background
              shoal doctor        say what fits here, and what is in the way

            shoal COMMAND --help explains a command, and shoal --help-all lists them all.
            """;

    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @Option(names = "--help-all", help = true, description = "Show all commands and exit.")
    private boolean helpsWithAll;

    private final Environment environment;

    ShoalCommand(Environment environment) {
        this.environment = environment;
    }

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
        environment.log().askFor(level);
        ConsoleLog.setLevel(environment, level);
    }

    private static Map.Entry<String, Class<?>> entry(String name, Class<?> command) {
        return Map.entry(name, command);
    }

    /**
     * Builds the command line for these words. Only the named command is built, and none for the short help or the
     * version, since building all takes longer than a small transfer.
     */
    static CommandLine line(Environment environment, String[] args) {
        var line = new CommandLine(new ShoalCommand(environment), new CommandFactory(environment));
        boolean named = args.length > 0
                && COMMANDS.stream().anyMatch(command -> command.getKey().equals(args[0]));
        boolean needsAll = !named && !(args.length == 1 && WITHOUT_COMMANDS.contains(args[0]));
        for (Map.Entry<String, Class<?>> command : COMMANDS) {
            if (needsAll || command.getKey().equals(args[0])) {
                line.addSubcommand(command.getKey(), command.getValue());
            }
        }
        line.setHelpFactory(EverydayFirstHelp::new)
                .getCommandSpec()
                .usageMessage()
                .sectionKeys(List.of(SHORT_SECTION))
                .sectionMap()
                .put(SHORT_SECTION, _ -> SHORT_HELP);
        return line;
    }

    static String fullHelp(CommandLine line) {
        CommandLine.Help help = line.getHelp();
        return help.description() + commandList();
    }

    private static String commandList() {
        var text = new StringBuilder();
        for (Group group : GROUPS) {
            text.append(group.title()).append(":\n");
            for (Map.Entry<String, Class<?>> command : group.commands()) {
                Command about = command.getValue().getAnnotation(Command.class);
                if (!about.hidden()) {
                    text.append(String.format(
                            Locale.ROOT, "  %-14s %s%n", command.getKey(), firstClauses(about.description()[0])));
                }
            }
        }
        return text.toString();
    }

    /** As much of a description as fits its line. */
    private static String firstClauses(String description) {
        String sentence = description.replaceFirst("[.:]( .*|$)", "");
        return sentence.length() <= 63 ? sentence : sentence.replaceFirst("[,;] .*", "");
    }

    /** A sentence, with a space before it, on what an unknown first word may mean; or an empty text. */
    static String suggestion(String word) {
        return ELSEWHERE.get(word) instanceof String nearest
                ? " Did you mean " + nearest + "?"
                : Suggestion.of(
                        word,
                        COMMANDS.stream()
                                .filter(command -> !command.getValue()
                                        .getAnnotation(Command.class)
                                        .hidden())
                                .map(Map.Entry::getKey)
                                .toList());
    }

    @Override
    public void run() {
        if (helpsWithAll) {
            Terminal.control(environment.out(), fullHelp(spec.commandLine())); // It has colours on a terminal.
        } else {
            environment.out().print(WELCOME);
        }
    }
}
