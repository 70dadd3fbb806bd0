package shoal.bridge.kernel.opencl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.device.KernelCache;
import shoal.bridge.kernel.device.KernelUnit;
import shoal.codec.gguf.GgmlType;

/** The other tests bypass this cache under PoCL, so here a real driver writes and reads its binaries. */
@Tag("deep")
@Tag("opencl")
class ProgramCacheTest {
    @TempDir
    Path directory;

    @Test
    void aBinaryIsReusedAndADamagedOneIsCompiledAgain() throws IOException {
        List<DeviceInfo> devices = new OpenClProvider().devices();
        assumeFalse(devices.isEmpty(), "no OpenCL device here; pocl-opencl-icd is one");
        build(devices.getFirst());
        Path binary;
        try (Stream<Path> kept = Files.list(directory)) {
            binary = kept.findFirst().orElseThrow();
        }
        FileTime old = FileTime.fromMillis(0);
        Files.setLastModifiedTime(binary, old);
        build(devices.getFirst());
        assertEquals(old, Files.getLastModifiedTime(binary), "the program was compiled again");

        Files.write(binary, new byte[100]);
        build(devices.getFirst());
        assertTrue(Files.size(binary) > 100, "the damaged binary was kept");
    }

    @Test
    void exactDivisionIsAskedOnlyOfADeviceThatHasIt() {
        assertEquals("-cl-std=CL1.2", ProgramCache.options(0x3f));
        assertEquals("-cl-std=CL1.2 -cl-fp32-correctly-rounded-divide-sqrt", ProgramCache.options(0xbf));
    }

    private void build(DeviceInfo info) {
        OpenCl calls = ((OpenCl.Found.Here) OpenCl.find()).calls();
        OpenCl.Id id = calls.devices().getFirst();
        MemorySegment context = calls.createContext(id);
        try {
            MemorySegment program = new ProgramCache(new KernelCache(directory))
                    .program(calls, context, id, info, new KernelUnit.Products(GgmlType.F32));
            calls.releaseKernel(calls.createKernel(program, "embed"));
            calls.releaseProgram(program);
        } finally {
            calls.releaseContext(context);
        }
    }
}
