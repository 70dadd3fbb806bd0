package shoal.bridge.kernel.group;

/** A member of the group is gone, has fallen silent, or has sent what it must not. The mesh is of no further use. */
public final class MeshException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public MeshException(String message) {
        super(message);
    }

    public MeshException(String message, Throwable cause) {
        super(message, cause);
    }
}
