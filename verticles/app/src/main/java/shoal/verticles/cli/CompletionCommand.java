package shoal.verticles.cli;

import picocli.AutoComplete;
import picocli.CommandLine.Command;

/** Prints the completion script. Picocli's own generator would see no commands, because {@link ShoalCommand} adds them late. */
@Command(
        name = "completion",
        description = "Print the completion script for bash and zsh. Use it with: source <(shoal completion)",
        mixinStandardHelpOptions = true)
final class CompletionCommand implements Runnable {
    @Override
    public void run() {
        System.out.print(AutoComplete.bash("shoal", ShoalCommand.line(new String[0])));
    }
}
