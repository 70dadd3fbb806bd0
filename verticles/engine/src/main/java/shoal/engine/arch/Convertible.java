package shoal.engine.arch;

import java.util.List;
import shoal.engine.model.Architecture;

/** An architecture whose safetensors checkpoints a {@link CheckpointFamily} describes. */
interface Convertible extends Architecture {
    List<CheckpointFamily> checkpoints();
}
