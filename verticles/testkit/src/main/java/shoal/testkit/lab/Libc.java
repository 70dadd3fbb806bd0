package shoal.testkit.lab;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;

/** The few calls of Linux that the lab needs. */
final class Libc {
    private static final int READ_WRITE = 2;
    private static final int CLOSE_ON_EXEC = 0x80000;
    private static final int CLONE_NEWNET = 0x40000000;
    private static final long TUNSETIFF = 0x400454ca;
    private static final short TAP_WITHOUT_HEADER = 0x1002;
    private static final int INTERFACE_NAME_BYTES = 16;
    private static final int INTERFACE_REQUEST_BYTES = 40;

    private static final MethodHandle OPEN = link("open", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_INT));
    private static final MethodHandle CLOSE = link("close", FunctionDescriptor.of(JAVA_INT, JAVA_INT));
    private static final MethodHandle SETNS = link("setns", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT));
    private static final MethodHandle IOCTL =
            link("ioctl", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS));
    private static final MethodHandle READ =
            link("read", FunctionDescriptor.of(JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG));
    private static final MethodHandle WRITE =
            link("write", FunctionDescriptor.of(JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG));

    private Libc() {}

    /** Moves the calling thread, and no other, into a network namespace. */
    static void enter(String namespace) {
        int file = open("/run/netns/" + namespace, 0);
        long result = call(SETNS, file, CLONE_NEWNET);
        close(file);
        if (result != 0) {
            throw new IllegalStateException("the namespace " + namespace + " cannot be entered");
        }
    }

    /** Makes a TAP device in the calling thread's namespace, and returns its descriptor. */
    static int openTap(String name) throws IOException {
        int tap = open("/dev/net/tun", READ_WRITE);
        MemorySegment request = Arena.ofAuto().allocate(INTERFACE_REQUEST_BYTES, Long.BYTES);
        request.setString(0, name);
        request.set(ValueLayout.JAVA_SHORT, INTERFACE_NAME_BYTES, TAP_WITHOUT_HEADER);
        if (call(IOCTL, tap, TUNSETIFF, request) != 0) {
            close(tap);
            throw new IOException("a link with delay or loss needs /dev/net/tun, and root");
        }
        return tap;
    }

    private static int open(String path, int flags) {
        return (int) call(OPEN, Arena.ofAuto().allocateFrom(path), flags | CLOSE_ON_EXEC);
    }

    /** Returns the number of bytes, or -1. */
    static int read(int descriptor, MemorySegment into) {
        return (int) call(READ, descriptor, into, into.byteSize());
    }

    static void write(int descriptor, MemorySegment bytes) {
        call(WRITE, descriptor, bytes, bytes.byteSize());
    }

    static void close(int descriptor) {
        call(CLOSE, descriptor);
    }

    private static long call(MethodHandle function, Object... arguments) {
        try {
            return ((Number) function.invokeWithArguments(arguments)).longValue();
        } catch (Throwable impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    @SuppressWarnings("restricted")
    private static MethodHandle link(String name, FunctionDescriptor type) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type);
    }
}
