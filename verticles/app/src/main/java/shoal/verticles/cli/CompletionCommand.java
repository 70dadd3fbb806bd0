package shoal.verticles.cli;

import picocli.AutoComplete;
import picocli.CommandLine.Command;
import shoal.verticles.environment.Environment;

/** Prints the completion script. Picocli's own generator would see no commands, because {@link ShoalCommand} adds them late. */
@Command(
        name = "completion",
        description = "Print the completion script for bash and zsh. Use it with: source <(shoal completion)",
        mixinStandardHelpOptions = true)
final class CompletionCommand implements Runnable {
    private final Environment environment;

    CompletionCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public void run() {
        environment.out().print(AutoComplete.bash("shoal", ShoalCommand.line(environment, new String[0])));
    }
}
