package shoal.verticles.coordinator;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.PictureMarks;
import shoal.bridge.vision.Picture;
import shoal.bridge.vision.PicturePrompt;
import shoal.bridge.vision.Pixels;
import shoal.bridge.vision.ProjectorConfig;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.picture.PictureAddresses;
import shoal.verticles.picture.PictureFile;

/** A conversation whose {@code image_url} parts are replaced by marks, and the files of these pictures, not decoded yet. Blocking. */
final class PictureChat {
    private static final int MAX_PICTURES = 256;
    private static final String PART = "image_url";

    private final Model model;
    private final @Nullable ProjectorConfig projector;
    private final int maxTokens;
    private final PictureAddresses addresses;
    private final PictureMarks marks = new PictureMarks();
    private final List<Picture> pictures = new ArrayList<>();
    private final Map<Picture, PictureFile> files = new HashMap<>();
    private final PicturePrompt prompt;

    /** @throws CommandException for a picture that cannot be taken */
    PictureChat(Local.Prompt.Chat chat, Model model, @Nullable ProjectorConfig projector, Profile profile) {
        this.model = model;
        this.projector = projector;
        maxTokens = profile.coordinator().pictureTokens();
        addresses = new PictureAddresses(profile.api().allowedPictureOrigins());
        List<Object> messages = chat.messages().stream().map(this::marked).toList();
        var marked = new Local.Prompt.Chat(
                messages, chat.tools(), chat.variables(), chat.toolChoice(), chat.responseSchema());
        prompt = PicturePrompt.of(model.encode(marked, marks), pictures, model.pictures(), model.tokenizer());
    }

    static boolean hasPictures(Local.Prompt prompt) {
        return prompt instanceof Local.Prompt.Chat chat
                && chat.messages().stream().anyMatch(PictureChat::hasPicture);
    }

    private static boolean hasPicture(Object message) {
        return message instanceof Map<?, ?> fields
                && fields.get("content") instanceof List<?> parts
                && parts.stream().anyMatch(part -> part instanceof Map<?, ?> each && PART.equals(each.get("type")));
    }

    PicturePrompt prompt() {
        return prompt;
    }

    /** Decodes and resizes one of the prompt's pictures. */
    Pixels pixels(Picture picture) {
        try {
            return Objects.requireNonNull(projector)
                    .resize(Objects.requireNonNull(files.get(picture)).decode(), picture.grid());
        } catch (MalformedException damaged) {
            throw refusal(pictures.indexOf(picture), damaged);
        }
    }

    /** Texts are joined by a line break, and nothing stands around a picture, as in the models' own templates. */
    private Object marked(Object message) {
        if (!hasPicture(message)) {
            return message;
        }
        var fields = new LinkedHashMap<Object, @Nullable Object>((Map<?, ?>) message);
        var content = new StringBuilder();
        boolean afterText = false;
        for (Object each : (List<?>) Objects.requireNonNull(fields.get("content"))) {
            Map<?, ?> part = (Map<?, ?>) each;
            boolean isText = !PART.equals(part.get("type"));
            content.append(isText && afterText ? "\n" : "");
            content.append(
                    isText
                            ? part.get("text")
                            : mark(String.valueOf(part.get(PART)), "tool".equals(fields.get("role"))));
            afterText = isText;
        }
        fields.put("content", content.toString());
        return fields;
    }

    /** An agent cannot take a tool's picture back out of its history, so the model is told why it is missing. */
    private String mark(String url, boolean ofTool) {
        try {
            if (projector == null) {
                throw new MalformedException(
                        ofTool
                                ? "this model reads only text"
                                : model.pictures()
                                        .whyBlind(
                                                "put that file beside the model or into the seed directory, or name it with --mmproj"));
            }
            if (pictures.size() == MAX_PICTURES) {
                throw new MalformedException("a request may have " + MAX_PICTURES + " pictures; leave older ones out");
            }
            var file = new PictureFile(addresses.read(url));
            pictures.add(file.seenBy(projector, maxTokens));
            files.put(pictures.getLast(), file);
            return marks.of(pictures.size() - 1);
        } catch (MalformedException refused) {
            if (ofTool) {
                return "[A picture is left out: " + refused.getMessage() + ".]";
            }
            throw refusal(pictures.size(), refused);
        }
    }

    private static CommandException refusal(int index, MalformedException cause) {
        return new CommandException("picture " + (index + 1) + ": " + cause.getMessage());
    }
}
