package shoal.verticles.bus;

/**
 * A client's question for the swarm's models.
 *
 * @param couldChange whether that client may pull and remove models
 * @param isFresh whether all members are asked anew. Else it shares a survey with the others who look
 */
public record ModelListRequest(boolean couldChange, boolean isFresh) {}
