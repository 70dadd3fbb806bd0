/**
 * What earlier releases have stored in other places or forms than today's, and how it gets there. Each step may be repeated, so a crash
 * loses nothing. {@code EarlierStoresTest} and {@code EarlierMachinesIT} open a committed store of each format.
 */
@NullMarked
package shoal.verticles.migration;

import org.jspecify.annotations.NullMarked;
