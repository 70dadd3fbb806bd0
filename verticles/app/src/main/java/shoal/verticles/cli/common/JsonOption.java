package shoal.verticles.cli.common;

import picocli.CommandLine.Option;

/** For the commands whose whole result is one JSON value. */
public final class JsonOption {
    @Option(names = "--json", description = "Print the result as JSON.")
    private boolean json;

    public boolean isJson() {
        return json;
    }
}
