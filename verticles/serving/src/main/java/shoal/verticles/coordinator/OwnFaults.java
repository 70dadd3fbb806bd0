package shoal.verticles.coordinator;

import shoal.codec.wire.ErrorCode;

/** What a client hears when this coordinator's own code throws while it serves that client. */
final class OwnFaults {
    private OwnFaults() {}

    /** It leaves out the exception's message, which may quote another client's text. */
    static String message(Throwable fault) {
        return "the coordinator failed with " + fault.getClass().getSimpleName()
                + ". Its log has the details. Ask again.";
    }

    /** Tells a listener something while no scheduler has its generation. If that throws, the listener hears of a failure, or nothing would end it. */
    static void orFail(Generations.Listener listener, Runnable telling) {
        try {
            telling.run();
        } catch (RuntimeException | Error fault) {
            listener.failed(ErrorCode.INTERNAL, message(fault));
            throw fault;
        }
    }
}
