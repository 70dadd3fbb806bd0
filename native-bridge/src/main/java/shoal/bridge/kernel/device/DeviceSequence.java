package shoal.bridge.kernel.device;

import shoal.bridge.kernel.PagedSequence;

/** The pages and states of one sequence in its stage's {@link PagePool}s. */
final class DeviceSequence extends PagedSequence<Integer> {
    private final StageResources room;

    DeviceSequence(StageResources room, int capacity) {
        super(room.pool().shape(), capacity, room::pool, room.pool().device());
        this.room = room;
    }

    PagePool pool() {
        return room.pool();
    }

    @Override
    public DeviceSequence fork(int positions) {
        var fork = new DeviceSequence(room, capacity());
        fork.beginAs(this, positions);
        return fork;
    }
}
