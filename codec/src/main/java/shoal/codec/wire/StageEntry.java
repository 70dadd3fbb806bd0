package shoal.codec.wire;

import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** One stage of a running generation. */
public record StageEntry(NodeId node, LayerRange layers) {}
