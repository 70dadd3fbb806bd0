package shoal.bridge.model.arch;

import java.util.List;
import shoal.bridge.model.Architecture;

/** An architecture whose safetensors checkpoints a {@link CheckpointFamily} describes. */
interface Convertible extends Architecture {
    List<CheckpointFamily> checkpoints();
}
