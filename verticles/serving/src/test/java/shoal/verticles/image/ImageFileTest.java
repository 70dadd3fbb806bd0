package shoal.verticles.image;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.LinkText;
import shoal.codec.base.MalformedException;
import shoal.engine.vision.Pixels;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.LocalHub;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The images and what Pillow reads from them are made by {@code images/make.py}. */
class ImageFileTest {
    private static byte[] file(String name) throws IOException {
        try (InputStream in = ImageFileTest.class.getResourceAsStream("/pictures/" + name)) {
            return in.readAllBytes();
        }
    }

    static Collection<String> names() throws IOException {
        return JsonMapper.shared().readTree(file("expected.json")).propertyNames();
    }

    @ParameterizedTest
    @MethodSource("names")
    void readsWhatPillowReads(String name) throws IOException {
        JsonNode expected = JsonMapper.shared().readTree(file("expected.json")).path(name);
        byte[] rgb = Base64.getDecoder().decode(expected.path("rgb").asString());
        Pixels pixels = new ImageFile(file(name)).decode();
        assertEquals(expected.path("width").asInt(), pixels.width());
        assertEquals(rgb.length, pixels.rgb().length);
        double tolerance = name.endsWith(".jpg") ? 1 : 0; // JPEG decoders are free in how they round.
        for (int i = 0; i < rgb.length; i++) {
            assertEquals(rgb[i] & 0xFF, pixels.rgb()[i] & 0xFF, tolerance, "byte " + i);
        }
    }

    @ParameterizedTest
    @MethodSource("names")
    void refusesHalfAFile(String name) throws IOException {
        // Only the first frame of an animation is read, so the cut must fall inside that.
        byte[] half = Arrays.copyOf(file(name), file(name).length / (name.startsWith("moving") ? 4 : 2));
        assertRefused("cut off or damaged", () -> new ImageFile(half).decode());
    }

    @Test
    void refusesBySizeBeforeDecoding() throws IOException {
        byte[] png =
                ByteBuffer.wrap(file("l.png")).putInt(16, 8192).putInt(20, 8193).array();
        assertRefused("8192 × 8193 pixels", () -> new ImageFile(png));
        byte[] webp = file("turned.webp");
        ByteBuffer.wrap(webp).putInt(new String(webp, StandardCharsets.ISO_8859_1).indexOf("VP8L") + 9, -1);
        assertRefused("16384 × 16384 pixels", () -> new ImageFile(webp));
        assertRefused("20 MiB", () -> new ImageFile(new byte[ImageFile.MAX_BYTES + 1]));
        assertRefused("scans", () -> new ImageFile(HexFormat.of().parseHex("ffd8" + "ffda0002".repeat(65) + "ffd9")));
        assertRefused("HEIC", () -> new ImageFile("....ftypheic".getBytes(StandardCharsets.US_ASCII)));
    }

    @Test
    void takesBase64AsClientsWriteIt() throws IOException {
        byte[] jpeg = file("grey.jpg");
        String plain = Base64.getEncoder().encodeToString(jpeg);
        for (String url : List.of(
                plain,
                " DATA:image/png;charset=utf-8;base64,"
                        + Base64.getMimeEncoder().encodeToString(jpeg),
                "data:;base64," + Base64.getUrlEncoder().withoutPadding().encodeToString(jpeg),
                "data:image/jpeg;base64," + LinkText.encode(plain))) {
            assertArrayEquals(jpeg, new ImageAddresses(Environment.ofProcess(), Set.of()).read(url));
        }
        assertRefused(
                "neither base64",
                () -> new ImageAddresses(Environment.ofProcess(), Set.of("*")).read("file:photo.png"));
    }

    @Test
    void asksOnlyAllowedOriginsAlsoAfterARedirect() {
        try (var allowed = new LocalHub();
                var other = new LocalHub()) {
            allowed.fault = exchange -> switch (exchange.getRequestURI().getPath()) {
                case "/away" -> LocalHub.status(exchange, 302, "Location", other.endpoint());
                case "/endless" -> LocalHub.content(exchange, new byte[ImageFile.MAX_BYTES + 1], "");
                default -> LocalHub.content(exchange, new byte[] {7}, "");
            };
            var addresses = new ImageAddresses(Environment.ofProcess(), Set.of(allowed.endpoint()));
            assertArrayEquals(new byte[] {7}, addresses.read(allowed.endpoint() + "/a.png"));
            assertRefused("api.pictureOrigins", () -> addresses.read(other.endpoint()));
            assertRefused("api.pictureOrigins", () -> addresses.read(allowed.endpoint() + "/away"));
            assertRefused("20 MiB", () -> addresses.read(allowed.endpoint() + "/endless"));
            assertEquals(List.of(), other.requests);
        }
    }

    private static void assertRefused(String cause, Runnable work) {
        String message =
                String.valueOf(assertThrows(MalformedException.class, work::run).getMessage());
        assertTrue(message.contains(cause), message);
    }
}
