/**
 * Finds nodes, gives them layers, and runs generations through them. Start at {@code CoordinatorVerticle}. Its packages are model, state, nodes,
 * placement, groups, audits, prefixes, experts, images, requests and status, and each uses only those before it.
 */
@NullMarked
package shoal.verticles.coordinator;

import org.jspecify.annotations.NullMarked;
