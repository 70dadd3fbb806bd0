package shoal.bridge.kernel.opencl;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.device.KernelCache;
import shoal.bridge.kernel.device.KernelUnit;

/** Programs as OpenCL's driver made them. What it does not take any more is compiled again. */
record ProgramCache(KernelCache kept) {
    private static final long FP_CORRECTLY_ROUNDED_DIVIDE_SQRT = 1 << 7;

    /** A division may otherwise be 2.5 ulp off (OpenCL 1.2, section 7.4), which rounds some activations to other levels than the CPU's. A device without that ability refuses the option. */
    static String options(long floatAbilities) {
        return "-cl-std=CL1.2"
                + ((floatAbilities & FP_CORRECTLY_ROUNDED_DIVIDE_SQRT) == 0
                        ? ""
                        : " -cl-fp32-correctly-rounded-divide-sqrt");
    }

    /** The program of a unit, built. */
    MemorySegment program(OpenCl calls, MemorySegment context, OpenCl.Id id, DeviceInfo info, KernelUnit unit) {
        String source = unit.source();
        String options = options(calls.deviceNumber(id, OpenCl.DEVICE_SINGLE_FP_CONFIG));
        String name = KernelCache.key(source, options, info.name(), info.driver()) + ".bin";
        byte[] binary = kept.findCode(name);
        MemorySegment known = binary == null ? null : known(calls, context, id, unit, options, binary);
        if (known != null) {
            return known;
        }
        MemorySegment program = calls.createProgram(context, source);
        try {
            calls.buildProgram(program, id, options, unit.name());
        } catch (DeviceException failure) {
            calls.releaseProgram(program);
            throw failure;
        }
        if (kept.directory() != null) {
            kept.keep(name, calls.programBinary(program));
        }
        return program;
    }

    private static @Nullable MemorySegment known(
            OpenCl calls, MemorySegment context, OpenCl.Id id, KernelUnit unit, String options, byte[] binary) {
        MemorySegment program = null;
        try {
            program = calls.createProgram(context, id, binary);
            calls.buildProgram(program, id, options, unit.name());
            return program;
        } catch (DeviceException unusable) {
            if (program != null) {
                calls.releaseProgram(program);
            }
            return null;
        }
    }
}
