/** Carries out LOAD_SHARD: finds the shard, has it fetched, has its layers opened, and broadcasts the result. */
@NullMarked
package shoal.verticles.shardloader;

import org.jspecify.annotations.NullMarked;
