package shoal.verticles.quic;

import shoal.core.relay.RelayBudget;

/**
 * Says for whom a process relays, and how much.
 *
 * @param open whether guests may register too
 * @param machines registrations at once
 */
public record RelayPolicy(boolean open, int machines, RelayBudget.Limits limits) {}
