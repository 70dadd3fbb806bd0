package shoal.verticles.machine;

/** When the owner's machine asks its router to forward a port. */
public enum PortRequest {
    AT_START,
    /** Once the swarm has made an invitation or has a member. A chat on one machine needs no open port. */
    ONCE_NEEDED,
    NEVER
}
