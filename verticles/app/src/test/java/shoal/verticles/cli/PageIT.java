package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.google.zxing.BinaryBitmap;
import com.google.zxing.DecodeHintType;
import com.google.zxing.RGBLuminanceSource;
import com.google.zxing.common.HybridBinarizer;
import com.google.zxing.qrcode.QRCodeReader;
import java.awt.image.BufferedImage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.TinyModels;

/** Runs the scripts of src/test/page, which visit the page in browsers: that of {@code shoal up}, or of scripted machines. */
final class PageIT {
    private static final List<String> NODE = List.of("node");
    private static final Path FILES = Checkout.REPOSITORY.resolve("verticles/api/target/classes/page");

    private Path chromium = BrowserPrograms.headlessShell();

    @Test
    @Tag("deep")
    @Tag("page")
    void aUserChatsAndWatchesTheSwarm(@TempDir Path directory) throws Exception {
        run(NODE, "page.test.js", directory, PublishedModels.smol());
        BufferedImage shown = ImageIO.read(directory.resolve("invitation.png").toFile());
        int width = shown.getWidth();
        int height = shown.getHeight();
        var pixels = new RGBLuminanceSource(width, height, shown.getRGB(0, 0, width, height, null, 0, width));
        assertEquals(
                Files.readString(directory.resolve("invitation.txt")).toUpperCase(Locale.ROOT),
                new QRCodeReader()
                        .decode(
                                new BinaryBitmap(new HybridBinarizer(pixels)),
                                Map.of(DecodeHintType.PURE_BARCODE, true))
                        .getText());
    }

    @Test
    @Tag("promise")
    void anAnswerGoesOnAtAnotherMachineAndThenOnTheDevice(@TempDir Path directory) throws Exception {
        run(
                BrowserPrograms.offline("node"),
                "failover.test.js",
                directory,
                PublishedModels.smallSmol(),
                Checkout.MODEL);
    }

    @Test
    @Tag("deep")
    @Tag("page")
    void peopleJoinInThreeBrowsers(@TempDir Path directory) throws Exception {
        for (String program : List.of("firefox-esr", "WebKitWebDriver", "Xvfb")) {
            assumeTrue(
                    Files.isExecutable(Path.of("/usr/bin", program)),
                    program + " is missing; the deep group installs it");
        }
        chromium = BrowserPrograms.chromium(); // Only the whole browser tells whether the page can be installed.
        run(BrowserPrograms.offline("node"), "people.test.js", directory, PublishedModels.smol());
    }

    @Test
    @Tag("deep")
    @Tag("page")
    void modelsComeAndGo(@TempDir Path directory) throws Exception {
        Path seeing = directory.resolve("seeing/seeing.gguf");
        TinyModels.writeSeeing(0, seeing);
        run(NODE, "models.test.js", directory, seeing);
    }

    @Test
    @Tag("deep")
    @Tag("page")
    void theOwnerCancelsRequests(@TempDir Path directory) throws Exception {
        run(NODE, "requests.test.js", directory, PublishedModels.smol());
    }

    @Test
    @Tag("deep")
    @Tag("page")
    void aPhoneBearsWhatBefallsItsMachinesAndItsStorage(@TempDir Path directory) throws Exception {
        run(NODE, "phone.test.js", directory, FILES);
    }

    @Test
    @Tag("promise")
    void theConversationsOfTheLastReleaseOpen(@TempDir Path directory) throws Exception {
        run(List.of("node", "--test-name-pattern=the last release"), "phone.test.js", directory, FILES);
    }

    private void run(List<String> node, String script, Path directory, Path... inputs) throws Exception {
        Path sources = Checkout.REPOSITORY.resolve("verticles/app/src/test/page");
        ClientPrograms.installNpm(sources);
        var command = new ArrayList<>(node);
        command.addAll(List.of("--test-reporter=tap", sources.resolve(script).toString(), chromium.toString()));
        Stream.of(inputs).map(Path::toString).forEach(command::add);
        String report = ClientPrograms.run(
                directory,
                directory,
                Map.of("SHOAL_COMMAND", Checkout.JSON.writeValueAsString(Checkout.launcher())),
                command);
        assertTrue(report.contains("\n# fail 0\n") && !report.contains("\n# pass 0\n"), report);
    }
}
