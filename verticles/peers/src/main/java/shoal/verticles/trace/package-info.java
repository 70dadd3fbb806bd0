/** Exports traces by OpenTelemetry. Other packages see only {@code Tracer} and {@code Span}, which load no class of the SDK. See docs/operate/MONITORING.md. */
@NullMarked
package shoal.verticles.trace;

import org.jspecify.annotations.NullMarked;
