package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.jinja.TemplateException;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.SwarmModels;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** The messages of a chat so far, wherever the model runs. */
abstract class Conversation {
    /** A long chat leaves this part of the context to the answer. */
    static final int ANSWER_PART = 4;

    final ChatSettings settings;
    final List<Map<String, Object>> messages = new ArrayList<>();

    /** How often another answer was asked for, which a given seed is raised by. */
    int variation;

    private boolean failed;
    private boolean toldForgetting;

    /** A reply that was stopped before its first token. The next question drops it, or the model would copy the silence. */
    private @Nullable Map<String, Object> stoppedEmpty;

    private final Environment environment;

    Conversation(Environment environment, ChatSettings settings) {
        this.environment = environment;
        this.settings = settings;
    }

    /** Prints a line of Shoal's own. */
    static void tell(Environment environment, String text) {
        Terminal.noteWrapped(environment, text);
    }

    /** The model, in the form of {@code /api/show}. */
    abstract JsonNode describe() throws IOException, InterruptedException;

    /** @throws IOException if the model runs in no swarm */
    abstract SwarmModels swarm() throws IOException;

    /** Goes on with another model of the swarm. */
    abstract void use(String model);

    /** Stops the reply that is under way. Any thread may call it. */
    abstract void stop();

    abstract boolean sees() throws IOException, InterruptedException;

    /** Takes an image for the next question. */
    abstract void addImage(Path file) throws IOException;

    /** The content of a question, with the images that waited for it. */
    abstract Object withImages(String question);

    /** Returns whether any image waited for a question. */
    abstract boolean dropWaitingImages();

    /** A message's content as the user is shown it. */
    abstract String shown(@Nullable Object content);

    /** Prints the reply to the messages, and adds it. Returns whether it was stopped before its first token. */
    abstract boolean reply() throws IOException;

    /** Whether another reply to the same question may differ. */
    abstract boolean mayVary();

    final boolean can(String capability) throws IOException, InterruptedException {
        return describe()
                .path("capabilities")
                .valueStream()
                .anyMatch(each -> each.asString().equals(capability));
    }

    /** Whether the last question got no answer. */
    final boolean hasFailed() {
        return failed;
    }

    void reset() {
        dropWaitingImages();
        messages.clear();
        toldForgetting = false;
        setSystem(settings.system);
    }

    final void setSystem(@Nullable String system) {
        settings.system = system;
        messages.removeIf(message -> "system".equals(message.get("role")));
        if (system != null) {
            messages.addFirst(ChatPrompt.message("system", system));
        }
    }

    final void tellForgetting() {
        if (!toldForgetting) {
            tell(
                    environment,
                    "(this chat has outgrown the context, so the model no longer sees its oldest turns; /clear begins anew)");
        }
        toldForgetting = true;
    }

    final void undo() {
        if (dropWaitingImages()) {
            return;
        }
        for (String role : List.of("assistant", "user")) {
            if (endsWith(role)) {
                messages.removeLast();
            }
        }
    }

    final void again() {
        if (!endsWith("assistant")) {
            environment.note("There is no question yet.");
        } else if (!mayVary()) {
            tell(
                    environment,
                    "The answer would be the same: the likeliest tokens are taken. For others: /set parameter temperature 0.8");
        } else {
            variation++;
            messages.removeLast();
            answer();
        }
    }

    final void show() {
        messages.forEach(message -> environment.note(message.get("role") + ": " + shown(message.get("content"))));
    }

    /** @param typed the part of the question in which a picture's path means that picture */
    final void ask(String question, String typed) throws IOException, InterruptedException {
        failed = true;
        String asked = addNamedImages(typed) == 1 ? NamedPictures.withoutLoosePath(environment, question) : question;
        if (!messages.isEmpty() && messages.getLast() == stoppedEmpty) {
            messages.subList(messages.size() - 2, messages.size()).clear();
        }
        Map<String, Object> message = ChatPrompt.message("user", asked);
        message.put("content", withImages(asked));
        messages.add(message);
        answer();
    }

    /** Returns how many it has added. */
    private int addNamedImages(String text) throws IOException, InterruptedException {
        List<Path> named = NamedPictures.in(environment, text);
        if (named.isEmpty()) {
            if (NamedPictures.meantIn(text).orElse(null) instanceof String missing && sees()) {
                tell(environment, "(" + missing + " is no file, so the model gets no picture)");
            }
        } else if (!sees()) {
            tell(
                    environment,
                    "(this model sees no pictures, so it gets only the name of "
                            + named.getFirst().getFileName() + ")");
        } else {
            try {
                for (Path file : named) {
                    addImage(file);
                }
            } catch (IOException | RuntimeException failure) {
                dropWaitingImages(); // The message is typed again, with all its paths.
                throw failure;
            }
            return named.size();
        }
        return 0;
    }

    private void answer() {
        try {
            if (reply()) {
                stoppedEmpty = messages.getLast();
            }
            failed = false;
        } catch (IOException | TemplateException | IllegalArgumentException | IllegalStateException failure) {
            failed = true;
            messages.removeLast(); // The question is dropped, so that the user can rephrase it.
            tell(environment, "shoal: " + ErrorLine.printable(String.valueOf(failure.getMessage())));
        }
    }

    private boolean endsWith(String role) {
        return !messages.isEmpty() && role.equals(messages.getLast().get("role"));
    }
}
