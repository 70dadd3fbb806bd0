package shoal.verticles.bus;

/** The events on the way from a file at the rendezvous to a swarm that is ready. */
public enum StartupMilestone {
    STARTED_EMPTY,
    DHT_JOINED,
    NODE_FOUND,
    HOLDINGS_CHECKED,
    LOAD_SENT,
    LOAD_RECEIVED,
    LIST_ASKED,
    LIST_ANSWERED,
    METADATA_ASKED,
    METADATA_RECEIVED,
    FIRST_PIECE_ASKED,
    FIRST_PIECE_RECEIVED,
    PIECES_COMPLETE,
    PIECES_CHECKED,
    FILE_SAVED,
    LAYERS_LOADED,
    LOAD_ANNOUNCED,
    LAYERS_COVERED,
    SWARM_READY
}
