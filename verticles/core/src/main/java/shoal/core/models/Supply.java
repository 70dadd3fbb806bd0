package shoal.core.models;

/**
 * Whether the files that a model's load needs can come.
 *
 * @param why what is waited for, or the cause and its remedy; empty if they are at hand
 */
public record Supply(Kind kind, String why) {
    public static final Supply AT_HAND = new Supply(Kind.AT_HAND, "");

    public enum Kind {
        /** The machines that are on have them. */
        AT_HAND,
        /** A machine is hashing a file that has changed. */
        CHECKING,
        /** The hub answers for them. */
        COMING,
        /** A machine that may have them is connected, but does not tell. */
        UNHEARD,
        /** Only a machine that is off has them. */
        AWAY,
        /** No member has them, and none can get them. */
        LOST
    }

    public String refusalOf(String model) {
        return model + " cannot be loaded: " + why;
    }
}
