package shoal.codec.wire;

/** The frames of {@link StreamKind#STAGE} that a coordinator takes. A new one does not compile there until it is decided who may send it. */
public sealed interface FromStage
        permits BatchFrame.TokensSampled,
                BatchFrame.StageFailed,
                ExpertFrame.ExpertReport,
                BatchFrame.Barrier,
                BatchFrame.Computing,
                EmbeddingFrame.Embedded,
                EmbeddingFrame.EmbedFailed {
    long pipeline();
}
