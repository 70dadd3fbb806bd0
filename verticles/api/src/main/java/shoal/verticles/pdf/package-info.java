/** Takes the text out of PDFs, by PDFBox in a process of its own. */
@NullMarked
package shoal.verticles.pdf;

import org.jspecify.annotations.NullMarked;
