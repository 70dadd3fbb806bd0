package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.SwarmPage;
import shoal.verticles.image.ImageFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A conversation with a running swarm, through its page's address. */
final class SwarmConversation extends Conversation {
    private final SwarmPage page;
    private final ObjectNode fields;
    private final PrintStream out;
    private final boolean json;
    private final List<Object> waitingImages = new ArrayList<>();
    private @Nullable Thread listening;
    private boolean failed;
    private boolean verbose;
    private long firstNanos;
    private String toldContext = "";

    /** @param fields of each request */
    SwarmConversation(SwarmPage page, ObjectNode fields, PrintStream out, boolean json) {
        this.page = page;
        this.fields = fields;
        this.out = out;
        this.json = json;
    }

    /** Each reply is followed by its speed. */
    void tellSpeeds() {
        verbose = true;
    }

    /** Whether the last question got no answer. */
    boolean hasFailed() {
        return failed;
    }

    /** Stops the reply that is under way. Any thread may call it. */
    synchronized void stop() {
        if (listening != null) {
            listening.interrupt();
        }
    }

    /** Returns whether it was stopped. */
    private synchronized boolean listen(@Nullable Thread thread) {
        listening = thread;
        return Thread.interrupted();
    }

    @Override
    void addImage(String file) throws IOException {
        Path path = ChatImages.path(file);
        ImageFile.requireBytes(Files.size(path));
        byte[] bytes = Files.readAllBytes(path);
        var image = new ImageFile(bytes);
        waitingImages.add(Map.of(
                "type",
                "image_url",
                "image_url",
                Map.of("url", "data:image/*;base64," + Base64.getEncoder().encodeToString(bytes))));
        System.err.println("(" + ErrorLine.printable(String.valueOf(path.getFileName())) + ", " + image.width() + " × "
                + image.height() + " pixels, goes with your next message)");
    }

    @Override
    Object withImages(String question) {
        List<Object> parts = Stream.concat(waitingImages.stream(), Stream.of(Map.of("type", "text", "text", question)))
                .toList();
        return dropWaitingImages() ? parts : question;
    }

    @Override
    boolean dropWaitingImages() {
        boolean any = !waitingImages.isEmpty();
        waitingImages.clear();
        return any;
    }

    @Override
    String shown(@Nullable Object content) {
        return content instanceof List<?> parts
                ? "[picture] ".repeat(parts.size() - 1) + ((Map<?, ?>) parts.getLast()).get("text")
                : String.valueOf(content);
    }

    @Override
    boolean vary() {
        if (fields.has("seed")) {
            fields.put("seed", fields.path("seed").asLong() + 1);
        }
        return true;
    }

    @Override
    boolean reply() throws IOException {
        ObjectNode body = fields.deepCopy().set("messages", JsonMapper.shared().valueToTree(messages));
        body.putObject("stream_options").put("include_usage", true);
        var reply = new ChatReply(json ? null : out);
        var told = new LinkedHashMap<String, Object>();
        failed = true;
        listen(Thread.currentThread());
        long askedNanos = System.nanoTime();
        firstNanos = askedNanos;
        try (var notice = new LoadNotice(page, fields.path("model").asString())) {
            page.stream(
                    "/v1/chat/completions",
                    body,
                    chunk -> {
                        notice.end();
                        tellShortContext(chunk);
                        if (take(chunk, reply, told)) {
                            notice.wrote();
                            firstNanos = firstNanos == askedNanos ? System.nanoTime() : firstNanos;
                        }
                    },
                    notice::awaits);
        } catch (InterruptedException stopped) {
            told.put("stopped", "cancelled");
        } catch (IOException failure) {
            if (!listen(null)) {
                throw failure;
            }
            told.put("stopped", "cancelled");
        } finally {
            listen(null);
        }
        failed = false;
        messages.add(reply.message());
        if (verbose && told.get("tokens") instanceof Integer tokens) {
            told.put("first_token_seconds", (firstNanos - askedNanos) / 1e9);
            told.put("tokens_per_second", Math.max(0, tokens - 1) * 1e9 / Math.max(1, System.nanoTime() - firstNanos));
        }
        tell(told);
        return "cancelled".equals(told.get("stopped")) && reply.message().equals(ChatPrompt.message("assistant", ""));
    }

    private void tellShortContext(JsonNode chunk) {
        for (JsonNode warning : chunk.path("warnings")) {
            String message = warning.path("message").asString("");
            if (warning.path("code").asString("").equals("short_context") && !message.equals(toldContext)) {
                toldContext = message;
                System.err.println(TerminalSize.now().wrap("(" + ErrorLine.printable(message) + ")"));
            }
        }
    }

    /** Returns whether the chunk had words. */
    private static boolean take(JsonNode chunk, ChatReply reply, Map<String, Object> told) {
        JsonNode choice = chunk.at("/choices/0");
        String thought = choice.at("/delta/reasoning_content").asString("");
        String text = choice.at("/delta/content").asString("");
        reply.add(thought.isEmpty() ? List.of() : List.of(new ReplyEvent.Thought(thought)));
        reply.add(text.isEmpty() ? List.of() : List.of(new ReplyEvent.Text(text)));
        if (choice.path("finish_reason").isString()) {
            told.put("stopped", choice.path("finish_reason").asString());
        }
        if (chunk.path("usage").isObject()) {
            told.put("prompt_tokens", chunk.at("/usage/prompt_tokens").asInt());
            told.put("tokens", chunk.at("/usage/completion_tokens").asInt());
        }
        return !thought.isEmpty() || !text.isEmpty();
    }

    private void tell(Map<String, Object> told) {
        if (json) {
            Map<String, Object> line = new LinkedHashMap<>(messages.getLast());
            line.putAll(told);
            Output.show(out, JsonMapper.shared().writeValueAsString(line) + System.lineSeparator());
            return;
        }
        out.println();
        if (told.containsKey("tokens_per_second")) {
            System.err.printf(
                    Locale.ROOT,
                    "(%s tokens at %.1f tokens/s, the first after %.2f s; prompt of %s tokens)%n",
                    told.get("tokens"),
                    (Double) told.get("tokens_per_second"),
                    (Double) told.get("first_token_seconds"),
                    told.get("prompt_tokens"));
        }
        if ("cancelled".equals(told.get("stopped"))) {
            System.err.println("(stopped)");
        } else if ("length".equals(told.get("stopped"))) {
            System.err.println("(ended at " + told.get("tokens") + " tokens, by --tokens or by the context's length)");
        }
    }
}
