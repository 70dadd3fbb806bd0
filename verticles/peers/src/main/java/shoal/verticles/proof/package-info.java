/** Receipts, evidence and verdicts as JSON and as files. */
@NullMarked
package shoal.verticles.proof;

import org.jspecify.annotations.NullMarked;
