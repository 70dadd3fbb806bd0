/** The orders that a machine takes from its user and from other members, their replies, and their JSON. Start at {@code Order} and {@code MemberOrder}. */
@NullMarked
package shoal.verticles.order;

import org.jspecify.annotations.NullMarked;
