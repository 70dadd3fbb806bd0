package shoal.bridge.kernel.group;

import java.nio.ByteBuffer;

/**
 * One member's links to all others of its group, by rank. Messages arrive whole and in order. One thread uses a mesh, and any thread may
 * close it. Each method throws {@link MeshException} once a link has broken.
 */
public interface Mesh extends AutoCloseable {
    /** Whether there is a link to this member. */
    boolean has(int rank);

    /** Sends the buffer's remaining bytes. It never waits: what the network does not take now is queued. */
    void send(int rank, ByteBuffer message);

    /** Pushes queued bytes on, and tells whether none is left for this member. */
    boolean isDrained(int rank);

    /**
     * Returns a member's next message, little-endian and valid until the next call. It spins for a bounded time and then sleeps.
     *
     * @param patienceNanos the longest silence before the member counts as lost
     * @param meanwhile runs between polls; each call should take a few microseconds at most
     */
    ByteBuffer receive(int rank, long patienceNanos, Runnable meanwhile);

    /** As {@link #receive}, but it sleeps at once and for as long as it takes. */
    ByteBuffer await(int rank);

    boolean isOpen();

    @Override
    void close();
}
