package shoal.verticles.cli.common;

import picocli.CommandLine.Option;

/** For the commands whose whole result is one JSON object. */
public final class JsonOption {
    @Option(names = "--json", description = "Print one JSON object.")
    private boolean json;

    public boolean isJson() {
        return json;
    }
}
