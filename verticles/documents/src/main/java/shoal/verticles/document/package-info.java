/** Reads attached files as text: PDFs, Word documents, saved web pages and mail, and text in any common encoding. */
@NullMarked
package shoal.verticles.document;

import org.jspecify.annotations.NullMarked;
