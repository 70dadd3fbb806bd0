/** The people whom a swarm serves: their keys, their rights and their use of it. docs/internals/FORMATS.md has the formats. */
@NullMarked
package shoal.codec.people;

import org.jspecify.annotations.NullMarked;
