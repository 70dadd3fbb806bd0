package shoal.verticles.image;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.opencl.OpenClProvider;
import shoal.codec.base.LayerRange;
import shoal.codec.base.PictureSpan;
import shoal.codec.wire.Sampling;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.vision.Picture;
import shoal.engine.vision.PictureFeed;
import shoal.engine.vision.PictureInput;
import shoal.engine.vision.PicturePrompt;
import shoal.engine.vision.Pixels;
import shoal.engine.vision.Projector;
import shoal.verticles.TinyModels;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Pixels, vectors and answers equal llama.cpp's, in one stage and in one for each layer. */
class ImageReferencesTest {
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2})
    void imagesGiveTheReferenceAnswers(int index) throws IOException {
        JsonNode model = JsonMapper.shared()
                .readTree(TinyModels.ofImages("references.json"))
                .get("models")
                .get(index);
        KernelSettings settings = KernelSettings.defaults();
        check(model, settings, false);
        check(model, settings, true);
    }

    @Tag("deep")
    @Tag("opencl-models")
    @Test
    void aDeviceGivesThemToo() throws IOException {
        assumeFalse(new OpenClProvider().devices().isEmpty(), "no OpenCL device here; pocl-opencl-icd is one");
        for (JsonNode model : JsonMapper.shared()
                .readTree(TinyModels.ofImages("references.json"))
                .get("models")) {
            check(model, new KernelSettings("opencl", 1), true);
        }
    }

    private static Path file(JsonNode entry, String key) {
        return TinyModels.ofImages(entry.get(key).asString());
    }

    /** Both images go through one context, in chunks that are smaller than they are. */
    private static void check(JsonNode model, KernelSettings settings, boolean cut) throws IOException {
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                ModelFile text = ModelFile.open(file(model, "text_model"));
                ModelFile weights = ModelFile.open(file(model, "projector"));
                var projector = new Projector(weights, 1)) {
            LayerRange all = Architectures.config(text.header()).allLayers();
            try (var generator = LocalGenerator.open(text, StageSettings.of(kernels), cut ? all.count() : 1, 16);
                    var context = generator.openContext()) {
                for (JsonNode prompt : model.get("prompts")) {
                    var image = new ImageFile(Files.readAllBytes(file(prompt, "picture")));
                    Picture seen = image.seenBy(projector.config(), 0);
                    Pixels resized = projector.config().resize(image.decode(), seen.grid());
                    assertArrayEquals(
                            new ImageFile(Files.readAllBytes(file(prompt, "resized")))
                                    .decode()
                                    .rgb(),
                            resized.rgb());
                    float[] vectors = projector.encode(resized, () -> false);
                    compare(prompt.at("/parts/1/vectors"), vectors);
                    var tokens = new ArrayList<>(ids(prompt.at("/parts/0/tokens")));
                    PictureInput input = PictureInput.of(text.header());
                    var span = new PictureSpan(tokens.size(), seen.grid().tokens(), seen.file(), input.bidirectional());
                    tokens.addAll(Collections.nCopies(span.tokens(), 0));
                    tokens.addAll(ids(prompt.at("/parts/2/tokens")));
                    context.show(new PictureFeed(
                            new PicturePrompt(input, tokens, List.of(span), List.of(seen)), _ -> vectors));
                    List<Integer> expected = ids(prompt.at("/exact/greedy"));
                    var logprobs = new ArrayList<Float>();
                    var request = GenerationRequest.of(
                            tokens.stream().mapToInt(Integer::intValue).toArray(),
                            expected.size(),
                            Sampling.GREEDY.withLogprobs(1));
                    assertEquals(
                            expected,
                            generator
                                    .generate(request, context, token -> logprobs.add(token.logprob()))
                                    .tokens());
                    JsonNode logits = prompt.at("/exact/logits");
                    double total = logits.valueStream()
                            .mapToDouble(logit -> Math.exp(logit.asDouble()))
                            .sum();
                    assertEquals(
                            logits.get(expected.getFirst()).asDouble() - Math.log(total), logprobs.getFirst(), 1e-4);
                }
            }
        }
    }

    private static List<Integer> ids(JsonNode list) {
        return list.valueStream().map(JsonNode::asInt).toList();
    }

    private static void compare(JsonNode rows, float[] vectors) {
        double[] expected = rows.valueStream()
                .flatMap(JsonNode::valueStream)
                .mapToDouble(JsonNode::asDouble)
                .toArray();
        assertArrayEquals(
                expected,
                IntStream.range(0, vectors.length).mapToDouble(i -> vectors[i]).toArray(),
                1e-4 * Arrays.stream(expected).map(Math::abs).max().orElseThrow());
    }
}
