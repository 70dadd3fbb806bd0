package shoal.codec.wire;

/** Why a generation ended. */
public enum StopReason {
    LENGTH,
    EOS,
    /** A stop text came. */
    STOP
}
