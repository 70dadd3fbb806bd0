/** The links of a tensor-parallel group: encrypted TCP streams that the computing thread polls itself. */
@NullMarked
package shoal.verticles.mesh;

import org.jspecify.annotations.NullMarked;
