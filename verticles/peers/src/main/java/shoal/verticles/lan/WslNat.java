package shoal.verticles.lan;

import java.nio.file.Files;
import java.nio.file.Path;

/** WSL2 is behind a NAT of its Windows host, unless its networking is mirrored. Its address then means nothing to the home network. */
public final class WslNat {
    public static final String CAUSE = "WSL2's NAT hides it from other machines and phones";
    public static final String REMEDY =
            "Choose mirrored networking in WSL Settings, and run wsl --shutdown; or run Shoal on Windows itself.";

    private WslNat() {}

    public static boolean isHere() {
        return isIn(System.getProperty("os.version", ""), Path.of("/sys/class/net"));
    }

    /** Only mirrored networking has the interface loopback0. The kernel of WSL1, which has no NAT, ends in "-Microsoft". */
    static boolean isIn(String kernel, Path interfaces) {
        return kernel.contains("microsoft-standard") && Files.notExists(interfaces.resolve("loopback0"));
    }
}
