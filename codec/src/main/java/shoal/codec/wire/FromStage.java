package shoal.codec.wire;

/** The frames of {@link StreamKind#STAGE} that a coordinator takes. A new one does not compile there until it is decided who may send it. */
public sealed interface FromStage
        permits Frame.TokensSampled,
                Frame.StageFailed,
                Frame.ExpertReport,
                Frame.Barrier,
                Frame.Computing,
                Frame.Embedded,
                Frame.EmbedFailed {
    long pipeline();
}
