package shoal.verticles.gpu;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import shoal.bridge.kernel.ggml.GgmlPackage;
import shoal.engine.gpu.GgmlProvider;
import shoal.verticles.environment.Environment;

/** Runs the package manager that has ggml for this system. It blocks. */
public record GgmlInstaller(Environment environment, GgmlPackage source) {
    /** Its presence in a machine's store says that the user has answered, in a terminal or on the page. */
    private static final String OFFERED = "ggml-offered";

    public static Optional<GgmlInstaller> find(Environment environment) {
        return GgmlPackage.find(environment.variables()).map(source -> new GgmlInstaller(environment, source));
    }

    /** Empty unless a card of NVIDIA lacks ggml's CUDA back end, and a manager has one. */
    public static Optional<GgmlInstaller> findCuda(Environment environment) {
        return new GgmlProvider().missingCuda().map(source -> new GgmlInstaller(environment, source));
    }

    /** What to do where {@link #find} finds none. */
    public static String remedy(Environment environment) {
        return GgmlPackage.remedy(environment.variables());
    }

    public static boolean wasOffered(Path store) {
        return Files.exists(store.resolve(OFFERED));
    }

    public static void noteOffered(Path store) throws IOException {
        Files.writeString(Files.createDirectories(store).resolve(OFFERED), "");
    }

    public List<String> commands() {
        return source.lines(needsSudo());
    }

    private boolean needsSudo() {
        return source.needsRoot() && !"root".equals(System.getProperty("user.name"));
    }

    /** @param inTerminal whether the manager may print, and ask for a password */
    public void install(boolean inTerminal) throws IOException, InterruptedException {
        boolean isDone = false;
        boolean hasBegun = false;
        try {
            for (List<String> command : source.commands()) {
                run(command, inTerminal);
                hasBegun = true;
            }
            isDone = true;
        } finally {
            // If sudo has refused the first command, it would only ask for the password again.
            if (!isDone && (hasBegun || !needsSudo()) && !source.undo().isEmpty()) {
                run(source.undo(), inTerminal);
            }
        }
    }

    private void run(List<String> command, boolean inTerminal) throws IOException, InterruptedException {
        var words = new ArrayList<>(command);
        if (needsSudo()) {
            words.addAll(0, inTerminal ? List.of("sudo") : List.of("sudo", "-n"));
        }
        ProcessBuilder builder = environment.child(words);
        Process process;
        try {
            process = (inTerminal ? builder.inheritIO() : builder.redirectErrorStream(true)).start();
        } catch (IOException missing) {
            throw new IOException(
                    "ggml is not installed, because this system has no " + words.getFirst() + ". As root, run: "
                            + String.join(" && ", source.lines(false)),
                    missing);
        }
        process.getOutputStream().close();
        String lastWords;
        try (BufferedReader said = process.inputReader()) {
            lastWords = said.lines().filter(line -> !line.isBlank()).reduce("", (_, line) -> " (" + line.strip() + ")");
        }
        if (process.waitFor() != 0) {
            throw new IOException("ggml is not installed, because its package manager has failed" + lastWords
                    + ". To try again, run in a terminal: shoal gpu");
        }
    }
}
