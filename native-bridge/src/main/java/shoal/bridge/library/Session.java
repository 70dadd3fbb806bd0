package shoal.bridge.library;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.ValueLayout;

/** This process's session, on Unix. */
public final class Session {
    private Session() {}

    /** Leaves the terminal and the process group, so that no signal to either reaches this process. A group's leader stays, by setsid(2). */
    public static void detach() {
        Linker linker = Linker.nativeLinker();
        try {
            int _ = (int) linker.downcallHandle(
                            linker.defaultLookup().findOrThrow("setsid"), FunctionDescriptor.of(ValueLayout.JAVA_INT))
                    .invokeExact();
        } catch (Throwable failure) {
            throw new IllegalStateException("setsid can't be called", failure);
        }
    }
}
