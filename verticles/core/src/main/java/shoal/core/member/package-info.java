/** A swarm's membership: invitation codes, signed memberships, and the owner's roster. docs/internals/FORMATS.md has the formats. Start at {@code Ledger} and {@code Roster}. */
@NullMarked
package shoal.core.member;

import org.jspecify.annotations.NullMarked;
