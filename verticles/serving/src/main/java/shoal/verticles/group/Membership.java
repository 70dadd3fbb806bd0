package shoal.verticles.group;

import shoal.codec.group.GroupMessage;

/** What a node does for one group. It lives on the verticle's event loop. */
sealed interface Membership permits TensorParallelLeader, TensorParallelWorker {
    /** Is called twice a second, to begin what is due or to try it again. */
    void tend();

    GroupMessage.Standing standing();

    void end();
}
