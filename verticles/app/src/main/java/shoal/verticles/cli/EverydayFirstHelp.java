package shoal.verticles.cli;

import java.util.Comparator;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** A command's help, which lists the everyday options first, and those of all commands last. */
final class EverydayFirstHelp extends CommandLine.Help {
    private static final List<String> FIRST =
            List.of(("--background --model --prompt --chat --system --think --tokens --temperature --at"
                            + " --name --from --out --kill --nodes --port --listen-addr --private --context --bootstrap --config --store --set --json")
                    .split(" "));

    private static final List<String> LAST = List.of("--log-level", "--help", "--version");

    EverydayFirstHelp(CommandSpec command, ColorScheme colors) {
        super(command, colors);
    }

    @Override
    public Comparator<OptionSpec> createDefaultOptionSort() {
        return Comparator.comparing(
                OptionSpec::longestName,
                Comparator.comparingInt(EverydayFirstHelp::rank).thenComparing(Comparator.naturalOrder()));
    }

    private static int rank(String option) {
        return FIRST.contains(option) ? FIRST.indexOf(option) : FIRST.size() + 1 + LAST.indexOf(option);
    }
}
