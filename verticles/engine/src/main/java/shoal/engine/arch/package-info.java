/** One file per architecture: hyper-parameters, tensor names, layers. */
@NullMarked
package shoal.engine.arch;

import org.jspecify.annotations.NullMarked;
