package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import shoal.codec.base.ModelName;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.SavedChats;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Saves a chat for its account, or shares it as a model of the swarm. What has the name already is replaced only at the second asking. */
final class ChatSaving {
    private final Conversation conversation;
    private final SavedChats saved;

    /** The command that was last refused for its name. */
    private String refused = "";

    ChatSaving(Environment environment, Conversation conversation) {
        this.conversation = conversation;
        saved = new SavedChats(environment);
    }

    /** A model of that very name goes first. */
    static boolean isSaved(SavedChats saved, ModelApiClient swarm, String name)
            throws IOException, InterruptedException {
        return saved.has(name) && !isModel(swarm, name);
    }

    private static boolean isModel(ModelApiClient swarm, String name) throws IOException, InterruptedException {
        return swarm.names().stream().anyMatch(each -> ModelName.areSame(each, name));
    }

    List<String> names() throws IOException, InterruptedException {
        return Stream.concat(
                        conversation.swarm().names().stream(),
                        saved.names().stream().map(name -> name + "  (your saved chat)"))
                .toList();
    }

    /** Returns whether the name is a saved chat's, with which the conversation then goes on. */
    boolean load(String name) throws IOException, InterruptedException {
        if (!isSaved(saved, conversation.swarm(), name)) {
            return false;
        }
        SavedChats.Chat chat = saved.read(name);
        conversation.use(conversation.swarm().require(chat.model()).path("name").asString());
        conversation.settings.system = chat.system();
        conversation.restore(name, chat);
        return true;
    }

    /** Returns what to tell the user. */
    String save(String name) throws IOException, InterruptedException {
        if (isModel(conversation.swarm(), name)) {
            throw new IOException("a model is called " + name + ". Choose another name.");
        }
        if (saved.has(name) && !name.equalsIgnoreCase(conversation.savedAs)) {
            requireRepeated("/save " + name, "you have another chat");
        }
        saved.write(name, chat());
        conversation.savedAs = name;
        return "Saved for you alone; shoal run " + name
                + " goes on with it. /share makes a model that everybody can use.";
    }

    /** The model's own messages are shared too, since they went before these. Returns what to tell the user. */
    String share(String name) throws IOException, InterruptedException {
        ModelApiClient swarm = conversation.swarm();
        if (isModel(swarm, name)) {
            requireRepeated("/share " + name, "the swarm has a model");
        }
        SavedChats.Chat chat = chat();
        ObjectNode body = ModelApiClient.about(name).put("from", chat.model()).put("system", chat.system());
        ArrayNode messages = body.set("parameters", chat.parameters()).putArray("messages");
        conversation.describe().path("messages").forEach(messages::add);
        chat.messages()
                .forEach(each -> messages.addObject()
                        .put("role", each.role())
                        .put("content", conversation.shown(each.content())));
        String made = swarm.create(name, body);
        if (ModelName.areSame(name, chat.model())) {
            conversation.reset(); // The model now brings these messages itself.
        }
        return made + ". It begins with this chat, which all who use the swarm can read. shoal rm " + name
                + " deletes it.";
    }

    private void requireRepeated(String command, String owner) throws IOException {
        boolean isRepeated = command.equals(refused);
        refused = isRepeated ? "" : command;
        if (!isRepeated) {
            throw new IOException(owner + " of that name. To replace it, type " + command + " once more.");
        }
    }

    private SavedChats.Chat chat() throws IOException, InterruptedException {
        ModelApiClient swarm = conversation.swarm();
        JsonNode model = swarm.require(conversation.describe().path("name").asString());
        return new SavedChats.Chat(
                model.path("name").asString(),
                conversation.settings.system,
                conversation.settings.parameters(),
                conversation.messages.stream()
                        .filter(message -> !"system".equals(message.get("role")))
                        .map(message -> new SavedChats.Message(
                                String.valueOf(message.get("role")),
                                Objects.requireNonNullElse(message.get("content"), "")))
                        .toList());
    }
}
