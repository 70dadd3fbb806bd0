package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;

/** The scratch buffers of one purpose. Layers mostly agree in their widths, so there are one or two. */
final class BuffersByWidth {
    private final List<HostBuffer> buffers = new ArrayList<>();

    HostBuffer of(int width) {
        for (int i = 0; i < buffers.size(); i++) {
            if (buffers.get(i).width() == width) {
                return buffers.get(i);
            }
        }
        buffers.add(new HostBuffer(width));
        return buffers.getLast();
    }
}
