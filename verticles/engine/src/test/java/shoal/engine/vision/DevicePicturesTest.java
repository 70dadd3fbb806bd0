package shoal.engine.vision;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.awt.image.BufferedImage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.Function;
import java.util.stream.IntStream;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.codec.SharedData;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A device of ggml gives llama.cpp's vectors. */
@Tag("deep")
@Tag("ggml")
public class DevicePicturesTest {
    /** Of the largest value. As in llama.cpp, attention takes keys and values in F16. */
    private static final double TOLERANCE = 6e-3;

    private static Path file(String name) {
        return SharedData.file("testdata/pictures/" + name);
    }

    private static Pixels pixels(String name) throws IOException {
        BufferedImage image = ImageIO.read(file(name).toFile());
        int[] packed = image.getRGB(0, 0, image.getWidth(), image.getHeight(), null, 0, image.getWidth());
        byte[] rgb = new byte[packed.length * Pixels.CHANNELS];
        for (int i = 0; i < rgb.length; i++) {
            rgb[i] = (byte) (packed[i / Pixels.CHANNELS] >> 16 - 8 * (i % Pixels.CHANNELS));
        }
        return new Pixels(image.getWidth(), image.getHeight(), rgb);
    }

    @Test
    void onTheCpuBackEnd() throws IOException {
        givesTheReferences(GgmlBuilds.TWIN);
    }

    public static void givesTheReferences(GgmlBuilds build) throws IOException {
        for (JsonNode model :
                JsonMapper.shared().readTree(file("references.json")).get("models")) {
            try (GgmlKernels kernels = build.open(Long.MAX_VALUE);
                    ModelFile weights =
                            ModelFile.open(file(model.get("projector").asString()));
                    var projector = new Projector(weights, 1)) {
                projector.use(kernels.encoderDevice());
                for (JsonNode prompt : model.get("prompts")) {
                    float[] found =
                            projector.encode(pixels(prompt.get("resized").asString()), () -> false);
                    double[] expected = prompt.at("/parts/1/vectors")
                            .valueStream()
                            .flatMap(JsonNode::valueStream)
                            .mapToDouble(JsonNode::asDouble)
                            .toArray();
                    assertArrayEquals(
                            expected,
                            IntStream.range(0, found.length)
                                    .mapToDouble(i -> found[i])
                                    .toArray(),
                            TOLERANCE
                                    * Arrays.stream(expected)
                                            .map(Math::abs)
                                            .max()
                                            .orElseThrow());
                    assertTrue(projector.usesDevice());
                }
                kernels.requireNoFailure();
            }
        }
    }

    @Test
    void theCpuStartsOverIfTheDeviceRunsOutOfMemory() throws IOException {
        try (GgmlKernels kernels = GgmlBuilds.TWIN.open(Long.MAX_VALUE);
                ModelFile weights = ModelFile.open(file("qwen3vl-mmproj.gguf"));
                var projector = new Projector(weights, 1)) {
            float[] exact = projector.encode(pixels("wide-qwen3vl.png"), () -> false);
            int[] layers = {0};
            projector.use((stream, width, rotation) -> new EncoderDevice.Encoding() {
                private final EncoderDevice.Encoding real =
                        kernels.encoderDevice().begin(stream, width, rotation);

                @Override
                public void compute(Function<EncoderDevice.Layer, EncoderRows> lowering) {
                    if (++layers[0] == 2) {
                        throw new DeviceException("it is out of memory");
                    }
                    real.compute(lowering);
                }

                @Override
                public void close() {
                    real.close();
                }
            });
            assertArrayEquals(exact, projector.encode(pixels("wide-qwen3vl.png"), () -> false));
            assertEquals(2, layers[0]);
            assertFalse(projector.usesDevice());
        }
    }
}
