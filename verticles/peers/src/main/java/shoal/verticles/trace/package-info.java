/** Exports traces by OpenTelemetry. Other packages see only {@code Tracer} and {@code Span}, which load no class of the SDK. */
@NullMarked
package shoal.verticles.trace;

import org.jspecify.annotations.NullMarked;
