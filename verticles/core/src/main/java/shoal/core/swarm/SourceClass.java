package shoal.core.swarm;

/** What kind of source a peer is, in the order in which sources are asked. */
public enum SourceClass {
    /** Another node of the swarm. */
    PEER,
    /** The rendezvous, or another source of first copies. It is spared where peers can serve instead. */
    ORIGIN,
    /** A plain web server: the last resort. */
    WEB
}
