package shoal.bench.race;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import shoal.bench.report.FatJar;
import shoal.testkit.lab.Switch;
import shoal.verticles.cli.Relaunch;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A script of verticles/browser/test, which drives tabs of Chromium in a network of their own, and prints lines of JSON. */
public final class TabScript {
    private final Path sources = Path.of(System.getProperty("shoal.home", "."), "verticles/browser/test")
            .toAbsolutePath();
    private final String node;

    /** @throws IOException if the scripts' packages are not installed */
    public TabScript(String node) throws IOException {
        this.node = node;
        if (!Files.isDirectory(sources.resolve("node_modules"))) {
            throw new IOException("the tabs' packages are not installed. Run npm install in " + sources + ".");
        }
    }

    public void run(Path folder, String script, List<?> arguments, Consumer<JsonNode> reader)
            throws IOException, InterruptedException {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        List<String> cable = List.of(
                java,
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                Switch.class.getPackageName() + ".NoisyCable");
        var shoal = new ArrayList<>(List.of(java));
        shoal.addAll(Relaunch.FLAGS);
        shoal.addAll(List.of(
                "-cp",
                FatJar.onClassPath().map(Path::toString).orElse(System.getProperty("java.class.path")),
                Relaunch.class.getName()));
        var command = new ArrayList<>(List.of(
                sources.resolve("offline.sh").toString(),
                node,
                sources.resolve(script).toString()));
        arguments.forEach(each -> command.add(each.toString()));
        var builder =
                new ProcessBuilder(command).directory(folder.toFile()).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().put("SHOAL_COMMAND", JsonMapper.shared().writeValueAsString(shoal));
        builder.environment().put("SHOAL_CABLE", JsonMapper.shared().writeValueAsString(cable));
        builder.environment().put("SHOAL_STORE", folder.resolve("store").toString());
        Process process = builder.start();
        try (BufferedReader lines = process.inputReader()) {
            lines.lines().map(JsonMapper.shared()::readTree).forEach(reader);
            if (process.waitFor() != 0) {
                throw new IOException(
                        "the tabs failed, as told above. Name Node 26 with --node, and Chromium with SHOAL_CHROMIUM.");
            }
        } finally {
            process.destroyForcibly();
        }
    }
}
