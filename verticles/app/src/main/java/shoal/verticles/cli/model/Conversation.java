package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.jinja.TemplateException;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.SavedChats;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.document.FileKind;
import shoal.verticles.document.Pages;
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

    /** Of each document that a message names. */
    Pages pages = Pages.ALL;

    /** The saved chat that this one continues, and may replace unasked; empty for none. */
    String savedAs = "";

    private final List<String> waitingDocuments = new ArrayList<>();
    private boolean failed;
    private boolean toldForgetting;
    private boolean isInterrupted;
    private String alternative = "";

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
    abstract ModelApiClient swarm() throws IOException;

    /** Goes on with another model of the swarm. */
    abstract void use(String model);

    /** Stops the reply that is under way. Any thread may call it. */
    abstract void stop();

    abstract boolean sees() throws IOException, InterruptedException;

    /** Takes an image for the next question. */
    abstract void addImage(Attachment file) throws IOException;

    /** The content of a question, with the images that waited for it. */
    abstract Object withImages(String question);

    /** Returns whether any image waited for a question. */
    abstract boolean dropWaitingImages();

    /** A message's content as the user is shown it. */
    abstract String shown(@Nullable Object content);

    /**
     * Prints the reply to the messages, and adds it. Returns whether it was stopped before its first token.
     *
     * @throws SwarmHttpClient.SwarmFailure after it has added as much of the reply as there is
     */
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

    /** Whether the swarm has failed to answer the last question, which is kept. */
    final boolean isInterrupted() {
        return isInterrupted && endsWith("assistant");
    }

    void reset() {
        dropWaiting();
        messages.clear();
        toldForgetting = false;
        savedAs = "";
        setSystem(settings.system);
    }

    /** Takes a saved chat's messages and parameters. */
    final void restore(String name, SavedChats.Chat chat) {
        reset();
        settings.take(chat.parameters());
        chat.messages().forEach(each -> messages.add(Map.of("role", each.role(), "content", each.content())));
        savedAs = name;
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

    /** In a chat, says how to go on after the swarm has failed. */
    final void offerRetry() {
        if (isInterrupted()) {
            tell(
                    environment,
                    "(your question is kept: /again asks it again"
                            + (alternative.isEmpty()
                                    ? ""
                                    : ", and /load " + ErrorLine.printable(alternative) + " asks that model")
                            + ")");
        }
    }

    final void undo() {
        isInterrupted = false;
        if (dropWaiting()) {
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

    /** @param typed the part of the question in which a file's path means that file */
    final void ask(String question, String typed) throws IOException, InterruptedException {
        failed = true;
        String asked = addNamed(typed) == 1 ? NamedFiles.withoutLoosePath(environment, question) : question;
        if (!messages.isEmpty() && messages.getLast() == stoppedEmpty) {
            messages.subList(messages.size() - 2, messages.size()).clear();
        }
        asked = String.join("", waitingDocuments) + asked;
        boolean hasDocuments = !waitingDocuments.isEmpty();
        waitingDocuments.clear();
        Map<String, Object> message = ChatPrompt.message("user", asked);
        message.put("content", withImages(asked));
        messages.add(message);
        answer();
        if (failed && !isInterrupted && hasDocuments) {
            tell(environment, "(to send a part of a document: /file FILE 1-3 in a chat, or shoal run --pages 1-3)");
        }
    }

    /** Returns how many it has added. */
    private int addNamed(String text) throws IOException, InterruptedException {
        int added = 0;
        try {
            for (NamedFiles.Mention mention : NamedFiles.in(environment, text)) {
                switch (mention) {
                    case NamedFiles.Sent sent -> added += addNamed(sent) ? 1 : 0;
                    case NamedFiles.Held(String typed, boolean isBare) ->
                        tell(
                                environment,
                                "(the model gets only the name " + typed + "; "
                                        + (isBare ? "write ./" + typed : "use /file or <") + " to send the file)");
                    case NamedFiles.Missing(String typed) ->
                        tell(
                                environment,
                                "(" + typed + " is no file, so the model gets no "
                                        + (NamedFiles.isOfPicture(typed) ? "picture)" : "document)"));
                }
            }
        } catch (IOException | RuntimeException failure) {
            dropWaiting(); // The message is typed again, with all its paths.
            throw failure;
        }
        return added;
    }

    private boolean addNamed(NamedFiles.Sent named) throws IOException, InterruptedException {
        try {
            Attachment file = Attachment.of(named.file());
            if (isPicture(file) && !sees()) {
                tell(environment, "(this model sees no pictures, so it gets only the name of " + file.name + ")");
                return false;
            }
            add(file, pages);
            return true;
        } catch (IOException | MalformedException unreadable) {
            if (named.isDocument()) {
                throw unreadable;
            }
            // People ask how to run a program or to unpack an archive.
            tell(
                    environment,
                    "(the model gets only the name of " + named.file().getFileName()
                            + ", which is no text that it could read)");
            return false;
        }
    }

    /** A web page that was saved under a picture's name is refused as a picture. */
    private static boolean isPicture(Attachment file) {
        return file.kind() == FileKind.PICTURE || file.kind() == FileKind.OTHER && NamedFiles.isOfPicture(file.name);
    }

    /** Takes a file for the next question. */
    final void add(Attachment file, Pages chosen) throws IOException, InterruptedException {
        if (isPicture(file)) {
            addImage(file);
            return;
        }
        String text = file.text(environment, chosen);
        waitingDocuments.add(file.name + "\n" + text + "\n\n");
        tell(
                environment,
                String.format(
                        Locale.ROOT,
                        "(the model gets %,d characters of %s; shoal read shows them)",
                        text.length(),
                        file.name));
    }

    /** Returns whether any file waited for a question. */
    private boolean dropWaiting() {
        boolean any = dropWaitingImages() || !waitingDocuments.isEmpty();
        waitingDocuments.clear();
        return any;
    }

    private void answer() {
        isInterrupted = false;
        try {
            if (reply()) {
                stoppedEmpty = messages.getLast();
            }
            failed = false;
        } catch (SwarmHttpClient.SwarmFailure failure) {
            failed = true;
            isInterrupted = true;
            alternative = failure.alternative;
            if (messages.getLast().equals(ChatPrompt.message("assistant", ""))) {
                stoppedEmpty = messages.getLast();
            }
            tell(environment, "shoal: " + ErrorLine.printable(String.valueOf(failure.getMessage())));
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
