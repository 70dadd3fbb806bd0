package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.text.PictureMarks;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.ToolChoice;
import shoal.engine.model.ModelFile;
import shoal.engine.vision.Picture;
import shoal.engine.vision.PictureFeed;
import shoal.engine.vision.PictureInput;
import shoal.engine.vision.PicturePrompt;
import shoal.engine.vision.Projector;
import shoal.engine.vision.ProjectorConfig;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.environment.Environment;
import shoal.verticles.image.ImageFile;

/** The images of a conversation in the terminal. The projector is looked for, and perhaps downloaded, at the first one. */
final class ChatImages {
    interface Finder {
        @Nullable Path projector() throws IOException;
    }

    private final Finder finder;
    private final PictureInput input;
    private final Kernels kernels;
    private final int threads;
    private final int maxTokens;
    private final PictureMarks marks = new PictureMarks();
    private final List<Picture> images = new ArrayList<>();
    private final List<String> names = new ArrayList<>();
    private final Map<Picture, float[]> vectors = new HashMap<>();
    private @Nullable Path projectorFile;
    private boolean looked;

    /** The marks that go before the next message. */
    private String pending = "";

    private final Environment environment;

    ChatImages(
            Environment environment, Finder finder, PictureInput input, Kernels kernels, int threads, int maxTokens) {
        this.environment = environment;
        this.finder = finder;
        this.input = input;
        this.kernels = kernels;
        this.threads = threads;
        this.maxTokens = maxTokens;
    }

    /** Looks for the projector, once. */
    @Nullable Path projector() throws IOException {
        if (!looked) {
            looked = true;
            projectorFile = finder.projector();
            if (projectorFile != null) {
                try (ModelFile file = ModelFile.open(projectorFile)) {
                    if (ProjectorConfig.of(file.header()).hasAudio()) {
                        environment.note(
                                ErrorLine.printable(projectorFile.getFileName() + ": " + ProjectorConfig.AUDIO_NOTE));
                    }
                }
            }
        }
        return projectorFile;
    }

    /** Encodes an image for the next message. @param room the context length */
    void add(Attachment attached, int room, BooleanSupplier cancelled) throws IOException {
        Path found = projector();
        if (found == null) {
            throw new MalformedException(input.whyBlind("put that file beside the model, or name it with --mmproj"));
        }
        String name = attached.name;
        try (ModelFile weights = ModelFile.open(found);
                var projector = new Projector(weights, threads)) {
            projector.use(kernels.encoderDevice());
            var file = new ImageFile(attached.bytes);
            Picture image = file.seenBy(projector.config(), maxTokens);
            if (image.grid().tokens() >= room) {
                throw new MalformedException("it takes " + image.grid().tokens() + " tokens, but the context length is "
                        + room + "; pass a lower --picture-tokens");
            }
            environment.note("(reading " + name + ": " + file.width() + " × " + file.height() + " pixels, "
                    + image.grid().tokens() + " tokens)");
            vectors.computeIfAbsent(
                    image, _ -> projector.encode(projector.config().resize(file.decode(), image), cancelled));
            pending += marks.of(images.size());
            images.add(image);
            names.add(name);
        } catch (MalformedException refused) {
            throw attached.named(refused);
        }
    }

    /** Puts the images that were added since the last message before this one. */
    String attachTo(String message) {
        String whole = pending + message;
        pending = "";
        return whole;
    }

    /** Returns whether any image waited for a message. */
    boolean dropPending() {
        return !attachTo("").isEmpty();
    }

    PicturePrompt prompt(ChatFormat format, List<?> messages, Map<String, Object> variables, Tokenizer tokenizer) {
        return PicturePrompt.of(
                format.prompt(messages, null, ToolChoice.AUTO, variables, marks), images, input, tokenizer);
    }

    /** Null for a prompt without images. */
    @Nullable PictureFeed feed(PicturePrompt prompt) {
        return prompt.spans().isEmpty()
                ? null
                : new PictureFeed(prompt, image -> Objects.requireNonNull(vectors.get(image)));
    }

    /** A message with the names of its images in place of their marks. */
    String shown(String message) {
        String shown = message;
        for (int i = 0; i < names.size(); i++) {
            shown = shown.replace(marks.of(i), "[" + names.get(i) + "] ");
        }
        return shown;
    }

    void clear() {
        pending = "";
        images.clear();
        names.clear();
        vectors.clear();
    }
}
