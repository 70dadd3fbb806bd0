package shoal.core.prefix;

import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** A stage whose KV backups a spare holds. Senders are kept apart, so that none can add to another one's backup. */
public record KvBackupSource(long pipeline, LayerRange layers, NodeId sender) {}
