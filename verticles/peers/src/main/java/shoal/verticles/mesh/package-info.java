/** The links of a tensor-parallel group: encrypted TCP streams that the computing thread polls itself. Start at {@code TcpMesh} and {@code MeshPort}. */
@NullMarked
package shoal.verticles.mesh;

import org.jspecify.annotations.NullMarked;
