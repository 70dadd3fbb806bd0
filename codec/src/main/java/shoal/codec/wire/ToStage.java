package shoal.codec.wire;

/** The frames of {@link StreamKind#STAGE} that a node takes. A new one does not compile there until it is decided who may send it. */
public sealed interface ToStage
        permits Frame.TokenBatch,
                Frame.Activation,
                Frame.OpenSequence,
                Frame.SequenceTokens,
                Frame.Replay,
                Frame.Release,
                Frame.KeyValues,
                Frame.SnapshotPart,
                Frame.Barrier,
                Frame.ExportSpans,
                Frame.CopyTo,
                Frame.ExpertWish,
                Frame.Embed,
                Frame.PictureRows {}
