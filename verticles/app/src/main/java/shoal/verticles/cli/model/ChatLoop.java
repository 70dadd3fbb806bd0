package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CancellationException;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import shoal.codec.base.MalformedException;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.ShowCommand;
import shoal.verticles.config.Suggestion;
import shoal.verticles.document.Pages;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** Carries out the messages and commands of a chat in the terminal, for {@code run} and {@code chat}. */
final class ChatLoop {
    static final List<String> COMMANDS = List.of(
            "/help",
            "/?",
            "/set",
            "/show",
            "/list",
            "/load",
            "/save",
            "/share",
            "/image",
            "/file",
            "/clear",
            "/reset",
            "/undo",
            "/again",
            "/history",
            "/system",
            "/bye",
            "/quit",
            "/exit");

    private static final String HELP = """
            /set …        change the system prompt, parameters, thinking and more
            /show …       describe the model
            /clear        forget the conversation
            /undo         forget the last question and its answer
            /again        answer the last question once more, with another seed
            /history      show the conversation
            /system TEXT  set the system prompt, and forget the conversation
            /image FILE   show a picture with the next message; or put its path in one
            /file FILE    the same for a document; /file FILE 1-3,7 takes only these pages
            /save NAME    keep this chat and its settings, for you alone
            /share NAME   make a model of them, which all who use the swarm can read
            /load NAME    begin anew with a saved chat or another model; /list has them
            /bye          end, as Ctrl-D does
            /help keys    list the keys that edit a line

            Three quotes \""" begin and end a text of several lines, and a line that ends
            with \\ goes on in the next one. What is pasted stays one message.""";

    private static final String KEYS = """
            Up, Down        call back earlier lines; Ctrl-R searches them
            Tab             complete a command
            Ctrl-A, Ctrl-E  go to the line's start, or its end
            Alt-B, Alt-F    go a word back, or forward
            Ctrl-W          delete a word; Ctrl-U the line, Ctrl-K its rest
            Ctrl-L          clear the screen
            Ctrl-C          stop a reply, or drop what is typed
            Ctrl-Z          go to the shell; fg comes back
            Ctrl-D          end""";

    private static final String SET = """
            /set system TEXT           what the model is told before all
            /set parameter NAME VALUE  such as temperature 0.2; /set parameter lists them
            /set think [LEVEL]         low, medium, high or most tokens; /set nothink
            /set format json           answer in JSON, or by a schema; /set noformat
            /set verbose               tell the speed of each reply; /set quiet
            /set wordwrap              break lines between words; /set nowordwrap
            /set history               keep typed lines for later chats; /set nohistory""";

    private static final String SHOW = """
            /show info        size, context and capabilities
            /show system      the system prompt
            /show parameters  the model's parameters, and those of /set
            /show template    the chat template
            /show modelfile   its definition, to edit for shoal create
            /show license     where its licence is found""";

    private final Environment environment;
    private final Conversation conversation;
    private final ChatSettings settings;
    private final ChatHistory history;
    private final ChatSaving saving;

    ChatLoop(Environment environment, Conversation conversation) {
        this.environment = environment;
        history = new ChatHistory(environment);
        saving = new ChatSaving(environment, conversation);
        this.conversation = conversation;
        settings = conversation.settings;
    }

    /** Goes on from the messages that the conversation has, until the input ends. @param opened gets the input before the first line is read */
    void converse(Consumer<ChatInput> opened) throws IOException, InterruptedException {
        boolean handled = environment.lifetime().onSignal("INT", conversation::stop);
        if (!settings.json) {
            Conversation.tell(
                    environment,
                    "/help tells what there is; " + (handled ? "Ctrl-C stops a reply, " : "") + "Ctrl-D or /bye ends.");
        }
        tellMessages();
        try (ChatInput in = ChatInput.open(environment, COMMANDS, history, conversation::stop)) {
            opened.accept(in);
            for (ChatEntry entry = next(in);
                    !List.of("/bye", "/quit", "/exit").contains(entry.command());
                    entry = next(in)) {
                try {
                    obey(entry);
                } catch (IOException | MalformedException | IllegalArgumentException | CancellationException failure) {
                    Conversation.tell(environment, "shoal: " + ErrorLine.of(failure));
                }
            }
        }
    }

    private ChatEntry next(ChatInput in) throws IOException {
        try {
            if (ChatEntry.read(in) instanceof ChatEntry entry) {
                return entry;
            }
        } catch (CancellationException dropped) {
            return new ChatEntry("", "");
        }
        if (!settings.json) {
            environment.out().println();
        }
        return new ChatEntry("/bye", "");
    }

    private void obey(ChatEntry entry) throws IOException, InterruptedException {
        String text = entry.text();
        switch (entry.command()) {
            case "" -> {
                if (!text.isBlank()) {
                    conversation.ask(text, text);
                    conversation.offerRetry();
                }
            }
            case "/help", "/?" ->
                Conversation.tell(
                        environment,
                        switch (text.replace("/", "")) {
                            case "set" -> SET;
                            case "show" -> SHOW;
                            case "keys", "shortcut", "shortcuts" -> KEYS;
                            default -> HELP;
                        });
            case "/set" -> Conversation.tell(environment, set(firstWord(text), rest(text)));
            case "/show" -> environment.note(show(firstWord(text)).stripTrailing());
            case "/list" -> Conversation.tell(environment, String.join("\n", saving.names()));
            case "/load" -> load(name(entry));
            case "/save" -> confirm(saving.save(name(entry)));
            case "/share" -> confirm(saving.share(name(entry)));
            case "/image", "/file" -> attach(entry);
            case "/reset", "/clear" -> {
                conversation.reset();
                confirm("The conversation is forgotten.");
            }
            case "/undo" -> conversation.undo();
            case "/again" -> {
                conversation.again();
                conversation.offerRetry();
            }
            case "/history" -> conversation.show();
            case "/system" -> {
                settings.system = text.isEmpty() ? null : text;
                conversation.reset();
                confirm("The conversation begins anew, "
                        + (text.isEmpty() ? "with the model's own system prompt." : "with this system prompt."));
            }
            default ->
                Conversation.tell(
                        environment,
                        "There is no " + entry.command() + "; /help tells what there is."
                                + (Suggestion.of(entry.command(), COMMANDS) instanceof String near && !near.isEmpty()
                                        ? near
                                        : " To send it as a message, put it between \"\"\" and \"\"\"."));
        }
    }

    private void attach(ChatEntry entry) throws IOException, InterruptedException {
        String text = entry.text();
        String path = NamedFiles.find(environment, text).isPresent()
                ? text
                : text.replaceFirst("\\s\\d[-–\\d,\\s]*$", "").strip();
        Path file = NamedFiles.find(environment, path)
                .orElseThrow(() -> new IOException((text.isEmpty() ? "no file is named" : text + " is no file")
                        + "; write " + entry.command() + " FILE, and your question in the next line"));
        conversation.add(Attachment.of(file), new Pages(text.substring(path.length())));
    }

    private void confirm(String done) {
        if (!settings.json) {
            Conversation.tell(environment, done);
        }
    }

    private static String firstWord(String text) {
        return text.split("(?U)\\s+", 2)[0].toLowerCase(Locale.ROOT);
    }

    private static String rest(String text) {
        return text.replaceFirst("(?U)^\\S*\\s*", "");
    }

    private static String unquoted(String text) {
        return text.replaceFirst("^\"([^\"]*)\"$|^'([^']*)'$", "$1$2");
    }

    private static String name(ChatEntry entry) {
        if (entry.text().isEmpty()) {
            throw new IllegalArgumentException("a name is missing; write " + entry.command() + " NAME");
        }
        return unquoted(entry.text());
    }

    /** Returns what to tell the user. */
    private String set(String what, String value) throws IOException, InterruptedException {
        switch (what) {
            case "system" -> {
                if (value.isEmpty()) {
                    return SET;
                }
                conversation.setSystem(unquoted(value));
                return "The system prompt is set.";
            }
            case "parameter", "parameters" -> {
                String[] words = value.split("\\s*=\\s*|\\s+", 2);
                if (words.length < 2 || words[1].isEmpty()) {
                    return "Write /set parameter NAME VALUE. The names are "
                            + String.join(", ", ChatSettings.PARAMETERS) + ".";
                }
                String name = words[0].toLowerCase(Locale.ROOT);
                settings.parameter(name, words[1]);
                return name + " is " + settings.parameters().get(name) + ".";
            }
            case "think", "nothink" -> {
                settings.think(what.equals("nothink") ? "false" : value.isEmpty() ? "true" : value);
                return !conversation.can("thinking")
                        ? "This model does not think, so that changes nothing."
                        : "none".equals(settings.effort)
                                ? "The model is asked not to think."
                                : "The model is asked to think first"
                                        + (settings.budget == null
                                                ? "."
                                                : ", for at most " + settings.budget + " tokens.");
            }
            case "format" -> {
                settings.format(unquoted(value));
                return "Answers are JSON. Ask for JSON in your message too, and they get better.";
            }
            case "noformat" -> {
                settings.schema = null;
                return "Answers are free text.";
            }
            case "verbose", "quiet" -> {
                settings.verbose = what.equals("verbose");
                return settings.verbose ? "The speed of each reply is told." : "No speed is told.";
            }
            case "wordwrap", "nowordwrap" -> {
                settings.leavesLines = what.equals("nowordwrap");
                return settings.leavesLines ? "The terminal breaks the lines." : "Lines break between words.";
            }
            case "history", "nohistory" -> {
                settings.isStored = what.equals("history");
                history.keep(settings.isStored);
                return what.equals("history")
                        ? "What you type is kept for later chats, in ~/.shoal/history."
                        : "What you type from now on is not kept. Earlier lines are in ~/.shoal/history.";
            }
            default -> {
                return ChatSettings.PARAMETERS.contains(what.replaceFirst("=.*", ""))
                        ? set("parameter", (what + " " + value).strip())
                        : what.isEmpty() ? SET : "There is no /set " + what + ". There are:\n" + SET;
            }
        }
    }

    private String show(String what) throws IOException, InterruptedException {
        return switch (what) {
            case "info" -> ShowCommand.table(conversation.describe(), TerminalSize.now(environment));
            case "system" -> settings.system != null ? settings.system : ofModel(what, "system prompt");
            case "template", "modelfile" -> ofModel(what, what);
            case "parameters" ->
                ofModel(what, what)
                        + settings.parameters()
                                .propertyStream()
                                .map(each -> "\n" + each.getKey() + " " + each.getValue() + "  (by /set)")
                                .collect(Collectors.joining());
            case "license", "licence" -> "Shoal keeps no licence texts. The model's publisher has it on its page.";
            default -> SHOW;
        };
    }

    private String ofModel(String field, String called) throws IOException, InterruptedException {
        String text = conversation.describe().path(field).asString("");
        return text.isEmpty() ? "This model has no " + called + "." : text;
    }

    private void tellMessages() {
        conversation.messages.stream()
                .filter(message -> !"system".equals(message.get("role")))
                .forEach(message -> confirm(message.get("role") + ": " + conversation.shown(message.get("content"))));
    }

    private void load(String typed) throws IOException, InterruptedException {
        if (saving.load(typed)) {
            tellMessages();
            confirm("You go on with " + typed + ".");
            return;
        }
        String name = conversation.swarm().require(typed).path("name").asString();
        JsonNode saved = conversation
                .swarm()
                .call("/api/show", ModelApiClient.about(name))
                .path("messages");
        conversation.use(name);
        if (conversation.isInterrupted()) {
            confirm("You talk with " + name + ", which goes on with this conversation.");
            conversation.again();
            conversation.offerRetry();
            return;
        }
        boolean forgets = conversation.messages.stream().anyMatch(message -> "user".equals(message.get("role")));
        settings.system = null; // It would hide the one that was saved.
        conversation.reset();
        saved.forEach(message -> confirm(
                message.path("role").asString() + ": " + message.path("content").asString()));
        confirm("You talk with " + name + "." + (forgets ? " The earlier conversation is forgotten." : ""));
    }
}
