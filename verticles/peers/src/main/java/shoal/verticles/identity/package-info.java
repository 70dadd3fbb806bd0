/** This process's identity: its key, its certificate, its signature, and the cluster's secret. Alone imports Bouncy Castle. Start at {@code Identity} and {@code Authority}. */
@NullMarked
package shoal.verticles.identity;

import org.jspecify.annotations.NullMarked;
