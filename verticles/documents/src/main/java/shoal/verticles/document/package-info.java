/** Reads attached files as text: PDFs, Word documents, saved web pages and mail, and text in any common encoding. Start at {@code DocumentReader}. See docs/embed/DOCUMENTS.md. */
@NullMarked
package shoal.verticles.document;

import org.jspecify.annotations.NullMarked;
