package shoal.verticles.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.MalformedException;
import shoal.engine.vision.Pixels;

/** Several hundred files of all formats, which {@code images/variety.py} writes together with what Pillow reads from them. */
@Timeout(600)
@Tag("deep")
@Tag("parsers")
final class ImageVarietyTest {
    private static final List<String> PROGRAMS =
            List.of("/usr/bin/cwebp", "/usr/bin/cjpeg", "/usr/lib/python3/dist-packages/PIL");

    @TempDir
    private static Path folder;

    private static List<Path> images;

    @BeforeAll
    static void generate() throws IOException, InterruptedException {
        assumeTrue(
                PROGRAMS.stream().map(Path::of).allMatch(Files::exists),
                "Debian's python3-pil, webp and libjpeg-turbo-progs are needed");
        Path script = Path.of(
                System.getProperty("shoal.repository"), "verticles/serving/src/test/resources/pictures/variety.py");
        Process python = new ProcessBuilder("/usr/bin/python3", script.toString(), folder.toString())
                .redirectErrorStream(true)
                .start();
        String said = new String(python.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, python.waitFor(), said);
        try (Stream<Path> files = Files.list(folder)) {
            images = files.filter(file -> !file.toString().endsWith(".ppm"))
                    .sorted()
                    .toList();
        }
        assertTrue(images.size() > 500, images::toString);
    }

    @Test
    void eachIsReadAsPillowReadsIt() throws IOException {
        var differences = new ArrayList<String>();
        for (Path image : images) {
            byte[] ppm = Files.readAllBytes(Path.of(image + ".ppm"));
            try {
                Pixels pixels = new ImageFile(Files.readAllBytes(image)).decode();
                String head = "P6\n" + pixels.width() + " " + pixels.height() + "\n255\n";
                int most = !new String(ppm, StandardCharsets.ISO_8859_1).startsWith(head)
                        ? 255
                        : IntStream.range(0, pixels.rgb().length)
                                .map(i -> Math.abs((pixels.rgb()[i] & 0xFF) - (ppm[head.length() + i] & 0xFF)))
                                .max()
                                .orElseThrow();
                if (most > 1) { // Decoders round in their own ways.
                    differences.add(image.getFileName() + " differs by " + most);
                }
            } catch (MalformedException refused) {
                differences.add(image.getFileName() + ": " + refused.getCause());
            }
        }
        assertEquals(List.of(), differences);
    }

    @Test
    void aDamagedOneIsReadOrRefused() throws IOException {
        var random = new SplittableRandom(1);
        int refused = 0;
        for (Path image : images) {
            byte[] bytes = Files.readAllBytes(image);
            for (int change = 0; change < 3; change++) {
                bytes[random.nextInt(change == 0 ? bytes.length : Math.min(200, bytes.length))] =
                        (byte) random.nextInt();
                try {
                    var file = new ImageFile(bytes);
                    if ((long) file.width() * file.height() < 1 << 18) {
                        assertEquals(file.width(), file.decode().width());
                    }
                } catch (MalformedException damaged) {
                    refused++;
                }
            }
        }
        assertTrue(refused > 100, refused + " were refused");
    }
}
