/** How much of printed documents Shoal reads rightly, beside pdftotext. */
@NullMarked
package shoal.bench.documents;

import org.jspecify.annotations.NullMarked;
