package shoal.verticles.cli.files;

import java.util.List;
import picocli.CommandLine.Option;

/** Sets the profile's keys that have no option of their own. */
public final class SetOption {
    @Option(names = "--set", paramLabel = "KEY=VALUE", description = "Set any key of the profile, for this run only.")
    private List<String> assignments = List.of();

    public List<String> assignments() {
        return assignments;
    }

    public boolean has(String key) {
        return assignments.stream().anyMatch(each -> each.startsWith(key + "="));
    }
}
