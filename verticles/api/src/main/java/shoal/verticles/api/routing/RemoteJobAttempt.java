package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.function.Consumer;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.peer.FrameStream;

/** An attempt at a job by another machine's coordinator. One event loop. */
final class RemoteJobAttempt implements JobAttempt {
    /** A reset would drop the wish to discard on its way.  */
    private static final long DISCARD_MILLIS = 2000;

    private final Vertx vertx;
    private final Consumer<JobMessage> heard;
    private final Future<FrameStream> stream;
    private boolean over;
    private boolean isSent;

    /** @param heard as for {@link LocalJobSubmitter#start}; a stream that breaks is {@link ErrorCode#NOT_READY} */
    RemoteJobAttempt(
            Vertx vertx, Future<FrameStream> opening, String model, JobMessage.Job job, Consumer<JobMessage> heard) {
        this.vertx = vertx;
        this.heard = heard;
        stream = opening;
        Future<Frame> written = vertx.executeBlocking(() -> ProxyMessageCodec.write(job, model), false)
                .onFailure(tooLarge -> hear(new JobMessage.BadRequest(
                        "the request cannot be handed to the coordinator: " + tooLarge.getMessage())));
        Future.all(opening, written)
                .onFailure(failure -> lost(String.valueOf(failure.getMessage())))
                .onSuccess(_ -> {
                    if (!over) {
                        isSent = true;
                        opening.result()
                                .onClose(() -> lost("the coordinator of this model is gone"))
                                .onFrame(this::take)
                                .send(written.result());
                    }
                });
    }

    private void take(Frame frame) {
        try {
            hear(
                    frame instanceof ConnectionFrame.Refused(ErrorCode code, String why)
                            ? new JobMessage.GenerationEvent.Failed(code, why)
                            : ProxyMessageCodec.read(frame, ""));
        } catch (MalformedException malformed) {
            hear(new JobMessage.GenerationEvent.Failed(ErrorCode.MALFORMED, String.valueOf(malformed.getMessage())));
        }
    }

    private void lost(String why) {
        hear(new JobMessage.GenerationEvent.Failed(ErrorCode.NOT_READY, why));
    }

    private void hear(JobMessage news) {
        if (!over) {
            if (LocalJobSubmitter.isLast(news)) {
                over = true;
                stream.onSuccess(FrameStream::end);
            }
            heard.accept(news);
        }
    }

    @Override
    public void finish() {
        if (!over) {
            stream.onSuccess(open -> open.send(ProxyMessageCodec.write(new JobMessage.FinishGeneration(""))));
        }
    }

    @Override
    public void stop() {
        if (!over) {
            over = true;
            stream.onSuccess(FrameStream::reset);
        }
    }

    @Override
    public void discard() {
        if (!isSent) {
            stop();
        } else if (!over) {
            over = true;
            stream.onSuccess(open -> {
                open.send(ProxyMessageCodec.write(new JobMessage.CancelGeneration("", true)));
                vertx.setTimer(DISCARD_MILLIS, _ -> open.reset());
            });
        }
    }
}
