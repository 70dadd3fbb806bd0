/** What stages sign about their work, when it is checked, and the receipts and evidence that come of it. See docs/operate/AUDITS.md. Start at {@code Claim}. */
@NullMarked
package shoal.core.audit;

import org.jspecify.annotations.NullMarked;
