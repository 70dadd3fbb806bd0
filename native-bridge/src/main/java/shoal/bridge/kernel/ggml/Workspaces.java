package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import shoal.bridge.kernel.device.DeviceException;

/** The workspaces that no graph uses now. Only the {@link GgmlThread} calls it. */
final class Workspaces {
    private final List<Workspace> idle = new ArrayList<>();

    /** Returns one for a graph of so many tensors, which {@code placing} has put there. The caller gives it back. */
    Workspace take(Backend main, Backend host, int tensors, Workspace.Kind kind, Consumer<Workspace> placing) {
        Workspace taken = null;
        for (Workspace each : List.copyOf(idle.reversed())) {
            if (taken == null && each.kind == kind) {
                idle.remove(each);
                if (each.main == main && each.holds(tensors)) {
                    taken = each;
                } else {
                    each.close();
                }
            }
        }
        taken = taken == null ? new Workspace(main, host, tensors, kind) : taken;
        try {
            placing.accept(taken);
        } catch (DeviceException full) {
            taken.close();
            throw full;
        }
        return taken;
    }

    void giveBack(Workspace workspace) {
        idle.add(workspace);
    }

    void free() {
        idle.forEach(Workspace::close);
        idle.clear();
    }
}
