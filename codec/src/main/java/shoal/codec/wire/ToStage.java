package shoal.codec.wire;

/** The frames of {@link StreamKind#STAGE} that a node takes. A new one does not compile there until it is decided who may send it. */
public sealed interface ToStage
        permits BatchFrame.TokenBatch,
                BatchFrame.Activation,
                BatchFrame.OpenSequence,
                BatchFrame.SequenceTokens,
                BatchFrame.Replay,
                BatchFrame.Release,
                KvCacheFrame.KeyValues,
                KvCacheFrame.SnapshotPart,
                BatchFrame.Barrier,
                BatchFrame.ExportSpans,
                KvCacheFrame.CopyTo,
                ExpertFrame.ExpertWish,
                EmbeddingFrame.Embed,
                EmbeddingFrame.PictureRows {}
