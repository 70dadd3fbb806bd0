/** uTP, BitTorrent's stream over UDP that gives way to other traffic (BEP 29, RFC 6817). Start at {@code UtpConnection}. */
@NullMarked
package shoal.core.utp;

import org.jspecify.annotations.NullMarked;
