/** Reads attached files as text: PDFs, Word documents, and text in any common encoding. */
@NullMarked
package shoal.verticles.document;

import org.jspecify.annotations.NullMarked;
