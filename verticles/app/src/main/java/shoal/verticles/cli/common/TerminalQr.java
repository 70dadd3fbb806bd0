package shoal.verticles.cli.common;

import io.nayuki.qrcodegen.QrCode;
import java.util.Locale;

/** Draws a QR code with half-block characters, two modules to a character. */
public final class TerminalQr {
    /** Black on white from the fixed part of the 256 colours, which a terminal's theme does not change. */
    private static final String BLACK_ON_WHITE = "\u001b[38;5;16;48;5;231m";

    private static final String RESET = "\u001b[0m";
    private static final String BLOCKS = " ▀▄█";

    /** The light margin that the standard asks for, in modules. */
    private static final int QUIET_ZONE = 4;

    private TerminalQr() {}

    /**
     * Returns lines that each end with a line feed, for a terminal that takes UTF-8 and ANSI colours. A text of only small letters,
     * digits and hyphens, such as an invitation, is encoded in capitals, for which QR has a denser mode: up to 77 characters then
     * take 37 columns and 19 lines.
     *
     * @throws IllegalArgumentException if the text is too long for a QR code
     */
    public static String render(String text) {
        QrCode code =
                QrCode.encodeText(text.matches("[a-z0-9-]+") ? text.toUpperCase(Locale.ROOT) : text, QrCode.Ecc.LOW);
        var lines = new StringBuilder();
        for (int y = -QUIET_ZONE; y < code.size + QUIET_ZONE; y += 2) {
            lines.append(BLACK_ON_WHITE);
            for (int x = -QUIET_ZONE; x < code.size + QUIET_ZONE; x++) {
                lines.append(BLOCKS.charAt((code.getModule(x, y) ? 1 : 0) + (code.getModule(x, y + 1) ? 2 : 0)));
            }
            lines.append(RESET).append('\n');
        }
        return lines.toString();
    }
}
