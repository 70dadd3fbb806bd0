package shoal.verticles.cli.machine;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.config.Suggestion;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;
import shoal.verticles.progress.Progress;
import shoal.verticles.service.OwnProgram;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The swarm's models, through the HTTP API of the machine that runs here. */
public record ModelApiClient(
        Environment environment,
        SwarmHttpClient page,
        @Nullable MachineStore machine) {
    private static final int MOST_NAMED = 6;

    public static ModelApiClient of(Environment environment, MachineStore machine) throws IOException {
        return new ModelApiClient(environment, SwarmHttpClient.of(machine, null), machine);
    }

    /** Starts the machine in the background if it does not run. What that prints goes to standard error, away from a model's answer. */
    public static ModelApiClient starting(Environment environment, SwarmStoreOption store)
            throws IOException, InterruptedException {
        MachineStore known = store.findIfAny().orElse(null);
        if (known == null || !known.isRunning()) {
            var words = new ArrayList<>(OwnProgram.command(environment));
            words.addAll(
                    known == null || known.book().isOwner()
                            ? List.of(MachineStore.OWNER, "--no-invitation")
                            : List.of(MachineStore.MEMBER));
            words.add("--background");
            words.addAll(store.words());
            Process start =
                    environment.lifetime().spawn(environment.child(words).redirectErrorStream(true));
            start.getOutputStream().close();
            TerminalSize size = TerminalSize.now(environment);
            try (BufferedReader lines = start.inputReader(StandardCharsets.UTF_8)) {
                lines.lines()
                        .map(line -> size.wrap(line.replace("      page and API", "\npage and API")))
                        .forEach(environment::note);
            }
            if (start.waitFor() != 0) {
                throw new IOException("this machine has not started.");
            }
        }
        return of(environment, store.find());
    }

    public static ObjectNode about(String model) {
        return JsonMapper.shared().createObjectNode().put("model", model);
    }

    /** The entries of {@code /v1/shoal/models}. */
    List<JsonNode> all() throws IOException, InterruptedException {
        return page.get("models").path("models").valueStream().toList();
    }

    public List<String> names() throws IOException, InterruptedException {
        return rows().stream().map(Row::name).toList();
    }

    private record Row(JsonNode json) implements ModelName.Named {
        @Override
        public String name() {
            return json.path("name").asString();
        }

        @Override
        public List<String> otherNames() {
            return Stream.concat(
                            Stream.of(json.path("file")),
                            json.path("other_names").valueStream())
                    .map(JsonNode::asString)
                    .toList();
        }
    }

    private List<Row> rows() throws IOException, InterruptedException {
        return all().stream().map(Row::new).toList();
    }

    /** The entry of a model or a pull, as {@link ModelName#among} finds it. */
    public Optional<JsonNode> named(String typed) throws IOException, InterruptedException {
        return new ModelName(typed).among(rows()).map(Row::json);
    }

    /** A path stands for the name that its pull gives. */
    private Optional<JsonNode> find(String typed) throws IOException, InterruptedException {
        String name = ModelResolver.isPath(typed, environment::path) ? ModelName.withoutFolders(typed) : typed;
        return new ModelName(name).amongFiles(rows()).map(Row::json);
    }

    public JsonNode require(String typed) throws IOException, InterruptedException {
        if (find(typed).orElse(null) instanceof JsonNode found) {
            return found;
        }
        throw unknown(typed);
    }

    public IOException unknown(String typed) throws IOException, InterruptedException {
        var name = new ModelName(typed);
        List<Row> rows = rows();
        return new IOException("the swarm has no model " + name + "; shoal list shows what it has."
                + name.candidates(rows).stream()
                        .findFirst()
                        .map(near -> " Did you mean " + near.name() + "?")
                        .orElseGet(() ->
                                suggestion(typed, rows.stream().map(Row::name).toList())));
    }

    /** Pulls a model unless the swarm has it, and returns the name that it is listed under. A file may have changed, so it is pulled each time. */
    public String obtain(String typed, SwarmStoreOption store) throws IOException, InterruptedException {
        var name = new ModelName(typed);
        // An earlier version has not noted which query a model came with.
        JsonNode known = find(typed)
                .filter(each -> !ModelResolver.forClients(environment.variables(), ResolveListener.SILENT)
                                .dependsOnQuery(typed)
                        || new Row(each).name().equals(name.qualified())
                        || new Row(each).otherNames().contains(name.qualified()))
                .filter(each -> List.of("ready", "incomplete")
                        .contains(each.path("state").asString()))
                .orElse(null);
        JsonNode entry = known != null
                        && !(ModelResolver.isPath(typed, environment::path)
                                && typed.matches("(?is).*([/\\\\].*|\\.gguf)"))
                ? known
                : pullOrSuggest(typed);
        if (known == null && offer(typed, entry, store) instanceof DraftOffer offer) {
            environment.note(offer.text());
        }
        return entry.path("name").asString();
    }

    /** What could make a pulled model's answers faster; null if nothing is known, or the swarm has it. */
    @Nullable DraftOffer offer(String typed, JsonNode pulled, SwarmStoreOption store) throws IOException, InterruptedException {
        if (pulled.path("has_draft_file").asBoolean(false)) {
            return null;
        }
        return DraftOffer.draftFile(environment, typed, pulled) instanceof ModelResolver.DraftFile file
                ? DraftOffer.ofFile(file, typed, store.words())
                : DraftOffer.of(pulled, all(), store.words());
    }

    /** A bare name that cannot be pulled is most likely one of the swarm's, misspelt. */
    private JsonNode pullOrSuggest(String typed) throws IOException, InterruptedException {
        boolean mayBeMisspelt = !typed.contains("/")
                && !ModelResolver.isPath(typed, environment::path)
                && ModelCatalogue.find(typed) == null
                && find(typed).isEmpty();
        try {
            return pull(typed, false);
        } catch (IOException failure) {
            List<String> own = mayBeMisspelt
                    ? rows().stream()
                            .filter(row -> !row.json.path("state").asString().equals("failed"))
                            .map(Row::name)
                            .toList()
                    : List.of();
            if (own.isEmpty()) {
                throw failure;
            }
            String near = suggestion(typed, own);
            throw new IOException(
                    near.isEmpty()
                            ? "you have " + some(own) + ". " + failure.getMessage()
                            : "the swarm has no model " + typed + "." + near
                                    + " shoal list shows its models, and shoal search finds more.",
                    failure);
        }
    }

    /** As {@link Suggestion#of}, and also for a part of a name, or a mistyped beginning. */
    static String suggestion(String typed, List<String> names) {
        String whole = Suggestion.of(typed, names);
        String part = typed.toLowerCase(Locale.ROOT);
        List<String> near = names.stream()
                .filter(name -> name.toLowerCase(Locale.ROOT).contains(part)
                        || !Suggestion.of(
                                        typed,
                                        List.of(ModelName.withoutFolders(name).replaceFirst("(?<=\\pL)\\PL.*", "")))
                                .isEmpty())
                .sorted()
                .limit(3)
                .toList();
        return !whole.isEmpty() || near.isEmpty() ? whole : " Did you mean " + String.join(" or ", near) + "?";
    }

    /** The first few names, and a count of the others. */
    public static String some(List<String> names) {
        return String.join(", ", names.subList(0, Math.min(MOST_NAMED, names.size())))
                + (names.size() > MOST_NAMED ? " and " + (names.size() - MOST_NAMED) + " more (shoal list)" : "");
    }

    /** Shows the progress, and returns the model's entry. @param json whether the progress goes to standard output, as Ollama's lines before that of success */
    JsonNode pull(String typed, boolean json) throws IOException, InterruptedException {
        var bar = new ProgressDisplay(environment);
        var told = new AtomicReference<>("");
        Lifetime.Hook goesOn = environment
                .lifetime()
                .atExit(
                        "pull",
                        () -> environment.note(
                                "\nThe pull goes on: shoal list shows how far it is, shoal rm ends it."));

        try {
            page.call(
                    "POST",
                    "/api/pull",
                    about(forMachine(environment, typed)),
                    PullHeaders.of(
                            environment,
                            machine,
                            ModelResolver.isPath(typed, environment::path) ? Map.of() : environment.variables(),
                            line -> Terminal.noteWrapped(environment, line)),
                    step -> {
                        String status = ErrorLine.printable(step.path("status").asString(""));
                        if (status.equals("success")) {
                            return;
                        }
                        boolean isRepeated = status.equals(told.getAndSet(status));
                        if (json) {
                            environment.println(step);
                        } else if (step.has("note")) {
                            bar.endLine();
                            Terminal.noteWrapped(environment, status);
                        } else if (step.has("total")) {
                            bar.tell(new Progress(
                                    status,
                                    step.path("completed").asLong(0),
                                    step.path("total").asLong()));
                        } else if (!isRepeated) {
                            bar.endLine();
                            bar.remark(status);
                        }
                    });
        } finally {
            bar.endLine();
            goesOn.cancel();
        }
        return require(typed);
    }

    /** The machine has another working directory, so it is told a file's whole path. */
    static String forMachine(Environment environment, String typed) throws IOException {
        if (typed.isBlank()) {
            throw new IOException("the name is empty. Give a file, a folder or hf.co/OWNER/REPO.");
        }
        return ModelResolver.isPath(typed, environment::path)
                ? environment.path(typed).toAbsolutePath().normalize().toString()
                : typed;
    }

    /** Returns a line that says what was made. @param body of {@code /api/create} */
    public String create(String name, ObjectNode body) throws IOException, InterruptedException {
        boolean replaces = named(name)
                .filter(entry -> ModelName.areSame(entry.path("name").asString(), name))
                .isPresent();
        Map<String, String> headers = body.has("adapter") || body.has("draft")
                ? PullHeaders.of(environment, machine, environment.variables(), text -> note(environment, text))
                : Map.of();
        page.call("POST", "/api/create", body.put("model", name), headers, step -> {
            if (!step.path("status").asString("").equals("success")) {
                note(environment, step.path("status").asString(""));
            }
        });
        String original = body.path("from").asString();
        return ErrorLine.printable(
                ModelName.areSame(name, original)
                        ? name + " is changed"
                        : name + " is a copy of " + original + (body.has("adapter") ? " with the adapter" : "")
                                + (replaces ? ", in place of the model that had this name" : ""));
    }

    static void note(Environment environment, String text) {
        Terminal.noteWrapped(environment, ErrorLine.printable(text));
    }

    public void delete(String name, boolean sourcesOnly) throws IOException, InterruptedException {
        page.call("DELETE", "/api/delete", about(name).put("sources_only", sourcesOnly), Map.of(), _ -> {});
    }

    JsonNode requests() throws IOException, InterruptedException {
        return page.asOwnUser(environment.localSecret(), "requests", null);
    }

    /** @param which has {@code id}, {@code model} or {@code who} */
    JsonNode cancel(ObjectNode which) throws IOException, InterruptedException {
        return page.asOwnUser(environment.localSecret(), "requests/cancel", which);
    }

    /** Posts to one of Ollama's routes that answers with one object, or none. */
    public JsonNode call(String route, ObjectNode body) throws IOException, InterruptedException {
        var last = new AtomicReference<JsonNode>(body.objectNode());
        page.call("POST", route, body, Map.of(), last::set);
        return Objects.requireNonNull(last.get());
    }
}
