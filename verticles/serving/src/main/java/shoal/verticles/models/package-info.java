/** Pulls, copies and removes a swarm's models, and keeps a machine's disk in step with their list. Start at {@code ModelListChangeHandler} and {@code DiskReconcilerDriver}. */
@NullMarked
package shoal.verticles.models;

import org.jspecify.annotations.NullMarked;
