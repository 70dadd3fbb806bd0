package shoal.bridge.cpu;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;

/** Counts performance cores by sysctl. */
final class MacCores {
    static final int VALUE_BYTES = 64;

    interface Sysctl {
        /** Returns the value padded with zeros, and only zeros for an unknown name. */
        MemorySegment read(String name) throws IOException;
    }

    private MacCores() {}

    static int count() throws IOException {
        return count(MacCores::sysctl);
    }

    static int count(Sysctl sysctl) throws IOException {
        int cores = number(sysctl, "hw.perflevel0.physicalcpu");
        // An M5 Max has its performance cores in the second level, below a few "Super" ones.
        if (sysctl.read("hw.perflevel1.name").getString(0).equals("Performance")) {
            cores += number(sysctl, "hw.perflevel1.physicalcpu");
        }
        return cores > 0 ? cores : number(sysctl, "hw.physicalcpu");
    }

    static int number(Sysctl sysctl, String name) throws IOException {
        return sysctl.read(name).get(ValueLayout.JAVA_INT_UNALIGNED, 0);
    }

    static MemorySegment sysctl(String name) throws IOException {
        Arena arena = Arena.ofAuto();
        MemorySegment value = arena.allocate(VALUE_BYTES, Long.BYTES);
        MemorySegment size = arena.allocateFrom(ValueLayout.JAVA_LONG, VALUE_BYTES - 1L);
        ValueLayout pointer = ValueLayout.ADDRESS;
        try {
            Linker linker = Linker.nativeLinker();
            int status = (int) linker.downcallHandle(
                            linker.defaultLookup().findOrThrow("sysctlbyname"),
                            FunctionDescriptor.of(
                                    ValueLayout.JAVA_INT, pointer, pointer, pointer, pointer, ValueLayout.JAVA_LONG))
                    .invokeExact(arena.allocateFrom(name), value, size, MemorySegment.NULL, 0L);
            return status == 0 ? value : value.fill((byte) 0);
        } catch (Throwable failure) {
            throw new IOException("sysctlbyname cannot be called", failure);
        }
    }
}
