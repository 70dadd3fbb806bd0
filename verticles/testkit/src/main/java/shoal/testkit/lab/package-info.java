/** What tests and benches put around machines: processes, network namespaces and bad links. It is not in shoal.jar. Start at {@code Conditions}. */
@NullMarked
package shoal.testkit.lab;

import org.jspecify.annotations.NullMarked;
