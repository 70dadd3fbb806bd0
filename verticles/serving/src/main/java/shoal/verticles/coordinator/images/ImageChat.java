package shoal.verticles.coordinator.images;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.text.PictureMarks;
import shoal.engine.vision.Picture;
import shoal.engine.vision.PicturePrompt;
import shoal.engine.vision.Pixels;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.environment.Environment;
import shoal.verticles.image.ImageAddresses;
import shoal.verticles.image.ImageFile;

/** A conversation whose {@code image_url} parts are replaced by marks, and the files of these images, not decoded yet. Blocking. */
public final class ImageChat {
    private static final int MAX_IMAGES = 256;
    private static final String PART = "image_url";

    private final ServedModel model;
    private final ProjectorFinder.@Nullable Found projector;
    private final Map<ImageCacheKey, String> damaged;
    private final String scope;
    private final int maxTokens;
    private final ImageAddresses addresses;
    private final PictureMarks marks = new PictureMarks();
    private final List<Picture> images = new ArrayList<>();
    private final Map<Picture, ImageFile> files = new HashMap<>();
    private final List<JobMessage.Warning> warnings = new ArrayList<>();
    private final JobMessage.Prompt.Chat marked;
    private final PicturePrompt prompt;

    /**
     * @param damaged the images whose headers were good and whose pixels were not, each with the reason; shared by all threads
     * @throws CommandException for an image that cannot be taken
     */
    ImageChat(
            Environment environment,
            JobMessage.Prompt.Chat chat,
            ServedModel model,
            ProjectorFinder.@Nullable Found projector,
            Profile profile,
            Map<ImageCacheKey, String> damaged,
            String scope) {
        this.scope = scope;
        this.damaged = damaged;
        this.model = model;
        this.projector = projector;
        maxTokens = profile.coordinator().pictureTokens();
        addresses = new ImageAddresses(environment, profile.api().allowedImageOrigins());
        int newest = chat.newest();
        marked = chat.with(IntStream.range(0, chat.messages().size())
                .mapToObj(at -> marked(chat.messages().get(at), at < newest))
                .toList());
        prompt = prompt(marked);
    }

    public static boolean hasImages(JobMessage.Prompt prompt) {
        return prompt instanceof JobMessage.Prompt.Chat chat
                && chat.messages().stream().anyMatch(ImageChat::hasImage);
    }

    private static boolean hasImage(Object message) {
        return message instanceof Map<?, ?> fields
                && fields.get("content") instanceof List<?> parts
                && parts.stream().anyMatch(part -> part instanceof Map<?, ?> each && PART.equals(each.get("type")));
    }

    public PicturePrompt prompt() {
        return prompt;
    }

    /** @param part of {@link #marked()} */
    public PicturePrompt prompt(JobMessage.Prompt.Chat part) {
        return PicturePrompt.of(model.encode(part, marks), images, model.images(), model.tokenizer());
    }

    public JobMessage.Prompt.Chat marked() {
        return marked;
    }

    /** One for each image that a note stands for. */
    public List<JobMessage.Warning> warnings() {
        return warnings;
    }

    /** Only a prompt with images has one. */
    ProjectorFinder.Found projector() {
        return Objects.requireNonNull(projector);
    }

    /** The size of an image's file, which may have come from a short URL. */
    long fileBytes(Picture image) {
        return Objects.requireNonNull(files.get(image)).sizeBytes();
    }

    /** Decodes and resizes one of the prompt's images. */
    Pixels pixels(Picture image) {
        try {
            return projector()
                    .config()
                    .resize(Objects.requireNonNull(files.get(image)).decode(), image);
        } catch (MalformedException damage) {
            damaged.put(new ImageCacheKey(scope, image), String.valueOf(damage.getMessage()));
            throw refusal(images.indexOf(image), damage);
        }
    }

    /** Texts are joined by a line break, and nothing stands around an image, as in the models' own templates. */
    private Object marked(Object message, boolean isOld) {
        if (!hasImage(message)) {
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
                            : mark(String.valueOf(part.get(PART)), isOld || "tool".equals(fields.get("role"))));
            afterText = isText;
        }
        fields.put("content", content.toString());
        return fields;
    }

    /** A client cannot take an image back out of its history or of a tool's result, so the model is told why it is missing. */
    private String mark(String url, boolean mayBeNoted) {
        try {
            if (projector == null) {
                throw new MalformedException(
                        mayBeNoted
                                ? "this model reads only text"
                                : model.images()
                                        .whyBlind(
                                                "put that file beside the model or into the seed directory, or name it with --mmproj"));
            }
            if (images.size() == MAX_IMAGES) {
                throw new MalformedException("a request may have " + MAX_IMAGES + " pictures; leave older ones out");
            }
            var file = new ImageFile(addresses.read(url));
            Picture image = file.seenBy(projector.config(), maxTokens);
            if (damaged.get(new ImageCacheKey(scope, image)) instanceof String damage) {
                throw new MalformedException(damage);
            }
            images.add(image);
            files.put(image, file);
            return marks.of(images.size() - 1);
        } catch (MalformedException refused) {
            if (mayBeNoted) {
                warnings.add(JobMessage.Warning.unreadable("a note stands for a picture: " + refused.getMessage()));
                return "[A picture is left out: " + refused.getMessage() + ".]";
            }
            throw refusal(images.size(), refused);
        }
    }

    private static CommandException refusal(int index, MalformedException cause) {
        return new CommandException("picture " + (index + 1) + ": " + cause.getMessage());
    }
}
