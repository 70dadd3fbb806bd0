/** The people whom a swarm serves: their keys, their rights and their use of it. docs/internals/FORMATS.md has the formats. Start at {@code People} and {@code PeopleLists}. */
@NullMarked
package shoal.core.people;

import org.jspecify.annotations.NullMarked;
