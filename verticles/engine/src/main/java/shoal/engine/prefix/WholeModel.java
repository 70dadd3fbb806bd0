package shoal.engine.prefix;

import java.util.List;

/**
 * All layers of a model, as one node has them open.
 *
 * @param mostTokens the longest sequence that they have memory for
 */
public record WholeModel(List<SharedStage> stages, int mostTokens) {}
