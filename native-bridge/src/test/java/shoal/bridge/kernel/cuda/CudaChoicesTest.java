package shoal.bridge.kernel.cuda;

import org.junit.jupiter.api.Tag;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.device.DeviceChoicesTest;

/** As {@link CudaKernelsTest}, the highest logits. */
@Tag("deep")
@Tag("cuda")
class CudaChoicesTest extends DeviceChoicesTest {
    @Override
    protected Kernels openDevice() throws Exception {
        return CudaStandIn.open();
    }
}
