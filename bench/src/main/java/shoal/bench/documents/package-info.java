/** How much of printed documents Shoal reads rightly, beside pdftotext. Start at {@code DocumentsCommand}. */
@NullMarked
package shoal.bench.documents;

import org.jspecify.annotations.NullMarked;
