package shoal.bridge.library;

import java.lang.foreign.MemorySegment;

/** Tells whether this JVM lets Shoal call native code (JEP 472). A program that uses Shoal as a library may not have granted that. */
public final class NativeAccess {
    private NativeAccess() {}

    /**
     * Without {@code --enable-native-access} the JVM warns at the first such call, or refuses it under
     * {@code --illegal-native-access=deny}. With {@link NativeLibrary#SWITCH} off, no call is tried, so the JVM prints no warning.
     */
    public static boolean isAllowed() {
        if (NativeAccess.class.getModule().isNativeAccessEnabled()) {
            return true;
        }
        if ("false".equals(System.getProperty(NativeLibrary.SWITCH))) {
            return false;
        }
        try {
            MemorySegment.NULL.reinterpret(0);
            return true;
        } catch (IllegalCallerException denied) {
            return false;
        }
    }
}
