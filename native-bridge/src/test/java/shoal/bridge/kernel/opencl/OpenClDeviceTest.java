package shoal.bridge.kernel.opencl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.DeviceInfo;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.device.KernelCache;

@Tag("deep")
@Tag("opencl")
class OpenClDeviceTest {
    /** The driver is real, and is described as a GPU of so many MiB. */
    @ParameterizedTest
    @CsvSource({"1024, 768", "8192, 7168", "15360, 13824", "24576, 22528"})
    void aGpuKeepsAReserveForTheDesktop(long all, long free) {
        assumeFalse(new OpenClProvider().devices().isEmpty(), "no OpenCL device here; pocl-opencl-icd is one");
        OpenCl calls = ((OpenCl.Found.Here) OpenCl.find()).calls();
        var info = new DeviceInfo("opencl:0", "Card", "any", all << 20, all << 20, false);
        try (var device =
                new OpenClDevice(calls, calls.devices().getFirst(), info, new ProgramCache(new KernelCache(null)))) {
            assertEquals(free << 20, device.freeBytes());
            String message = assertThrows(DeviceException.class, () -> device.allocate((free << 20) + 1))
                    .getMessage();
            assertTrue(message.contains("--device-layers"), message);
        }
    }
}
