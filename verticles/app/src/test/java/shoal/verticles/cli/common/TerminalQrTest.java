package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.zxing.BinaryBitmap;
import com.google.zxing.RGBLuminanceSource;
import com.google.zxing.ReaderException;
import com.google.zxing.common.HybridBinarizer;
import com.google.zxing.qrcode.QRCodeReader;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

public class TerminalQrTest {
    private static final String CODE = "sh1-q7t4-m2xk-9fhw-c3rd-8bnv-e5ya-t6gp-z0js-4wqh-k1md-7xcf-b9ru-n2-x2";
    private static final int BLACK = 0x000000;
    private static final int WHITE = 0xffffff;
    private static final int CELL = 6;
    private static final int MARGIN = 30;

    @ParameterizedTest
    @ValueSource(ints = {BLACK, WHITE})
    void anotherLibraryReadsItFromADarkAndALightTerminal(int background) throws ReaderException {
        assertEquals(CODE.toUpperCase(Locale.ROOT), scan(TerminalQr.render(CODE), background));
        assertEquals("http://Example/a", scan(TerminalQr.render("http://Example/a"), background));
    }

    @Test
    void anInvitationFitsASmallWindowAndLeavesNoColourBehind() {
        List<String> lines = TerminalQr.render(CODE).lines().toList();
        assertEquals(19, lines.size());
        for (String line : lines) {
            assertEquals(37, line.replaceAll("\u001b\\[[0-9;]*m", "").length());
            assertTrue(line.endsWith("\u001b[0m"));
        }
    }

    /** Paints the text as a terminal with this background would, and reads the image. */
    public static String scan(String text, int background) throws ReaderException {
        int side = 60 * CELL + 2 * MARGIN;
        int[] pixels = new int[side * side];
        Arrays.fill(pixels, background);
        int top = MARGIN;
        for (String line : text.lines().toList()) {
            boolean isColoured = line.startsWith("\u001b[38;5;16;48;5;231m");
            int ink = isColoured ? BLACK : WHITE - background;
            int paper = isColoured ? WHITE : background;
            int left = MARGIN;
            for (char block : line.replaceAll("\u001b\\[[0-9;]*m", "").toCharArray()) {
                for (int y = 0; y < 2 * CELL; y++) {
                    boolean isInked = block == '█' || block == (y < CELL ? '▀' : '▄');
                    int from = (top + y) * side + left;
                    Arrays.fill(pixels, from, from + CELL, isInked ? ink : paper);
                }
                left += CELL;
            }
            top += 2 * CELL;
        }
        var image = new BinaryBitmap(new HybridBinarizer(new RGBLuminanceSource(side, side, pixels)));
        return new QRCodeReader().decode(image).getText();
    }
}
