package shoal.verticles.quic;

import io.netty.channel.EventLoop;
import io.vertx.core.Context;
import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.ThreadingModel;
import io.vertx.core.impl.ContextBuilderImpl;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;

/** A verticle on an event loop that is given, not on the next in turn. */
final class PinnedVerticle implements Deployable {
    private final VertxInternal vertx;
    private final EventLoop loop;
    private final Deployable verticle;
    private @Nullable ContextInternal own;

    PinnedVerticle(VertxInternal vertx, EventLoop loop, Deployable verticle) {
        this.vertx = vertx;
        this.loop = loop;
        this.verticle = verticle;
    }

    @Override
    public Future<?> deploy(Context given) {
        // With the deployment, its timers and consumers end when it is undeployed.
        var deployed = (ContextInternal) given;
        ContextInternal made = ((ContextBuilderImpl) vertx.contextBuilder())
                .withThreadingModel(ThreadingModel.EVENT_LOOP)
                .withEventLoop(loop)
                .withDeployment(deployed.deploymentID())
                .withCloseFuture(deployed.closeFuture())
                .build();
        own = made;
        return onOwn(given, () -> verticle.deploy(made));
    }

    @Override
    public Future<?> undeploy(Context given) {
        return onOwn(given, () -> verticle.undeploy(Objects.requireNonNull(own)));
    }

    private Future<?> onOwn(Context given, Callable<Future<?>> step) {
        Promise<Void> done = ((ContextInternal) given).promise();
        Objects.requireNonNull(own).runOnContext(_ -> {
            try {
                step.call().<Void>mapEmpty().onComplete(done);
            } catch (Exception failure) {
                done.fail(failure);
            }
        });
        return done.future();
    }
}
