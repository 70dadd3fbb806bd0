package shoal.verticles.quic;

import shoal.codec.relay.RelayBudget;

/**
 * For whom a process relays, and how much.
 *
 * @param open whether guests may register too
 * @param machines registrations at once
 */
public record RelayPolicy(boolean open, int machines, RelayBudget.Limits limits) {}
