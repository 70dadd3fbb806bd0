/** Receipts, evidence and verdicts as JSON and as files. Start at {@code ProofJson}. */
@NullMarked
package shoal.verticles.proof;

import org.jspecify.annotations.NullMarked;
