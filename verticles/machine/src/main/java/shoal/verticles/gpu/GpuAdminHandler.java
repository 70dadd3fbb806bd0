package shoal.verticles.gpu;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.Reply;

/** Carries out the orders about a running machine's GPU. */
public final class GpuAdminHandler {
    /** The machine's kernels. */
    public interface Kernels {
        /** Null if the machine does not compute. */
        @Nullable GpuState gpu();

        /** Opens them anew, with the trial of any new device. It blocks. */
        void reopen() throws IOException;
    }

    private final Vertx vertx;
    private final Environment environment;
    private final Path store;
    private final Kernels kernels;
    private final AtomicBoolean isInstalling = new AtomicBoolean();
    private volatile @Nullable String failure;

    public GpuAdminHandler(Vertx vertx, Environment environment, Path store, Kernels kernels) {
        this.vertx = vertx;
        this.environment = environment;
        this.store = store;
        this.kernels = kernels;
    }

    public Future<Reply.Gpu> state() {
        return vertx.executeBlocking(this::reply, false);
    }

    public Future<Reply.Gpu> tryGpu() {
        return vertx.executeBlocking(
                () -> {
                    failure = null;
                    kernels.reopen();
                    return reply();
                },
                false);
    }

    public Future<Reply.Gpu> answerOffer(boolean isAgreed) {
        return vertx.executeBlocking(
                () -> {
                    GgmlInstaller.noteOffered(store);
                    failure = null;
                    if (isAgreed
                            && installer().orElse(null) instanceof GgmlInstaller installer
                            && isInstalling.compareAndSet(false, true)) {
                        Thread.ofPlatform().daemon().name("ggml installer").start(() -> install(installer));
                    }
                    return reply();
                },
                false);
    }

    private void install(GgmlInstaller installer) {
        try {
            installer.install(false);
            kernels.reopen();
        } catch (IOException | InterruptedException | RuntimeException failed) {
            failure = String.valueOf(failed.getMessage());
        } finally {
            isInstalling.set(false);
        }
    }

    private Optional<GgmlInstaller> installer() {
        return kernels.gpu() instanceof GpuState gpu && gpu.kind() == GpuState.Kind.LACKS_GGML
                ? GgmlInstaller.find(environment)
                : Optional.empty();
    }

    private Reply.Gpu reply() {
        if (isInstalling.get()) {
            return new Reply.Gpu(
                    "installing", "Installing ggml, and trying the GPU. That can take some minutes.", List.of(), false);
        }
        if (failure instanceof String why) {
            return new Reply.Gpu("failed", why, List.of(), false);
        }
        if (!(kernels.gpu() instanceof GpuState gpu)) {
            return new Reply.Gpu("none", "This machine was not invited to compute.", List.of(), false);
        }
        boolean lacksGgml = gpu.kind() == GpuState.Kind.LACKS_GGML;
        List<String> commands = installer().map(GgmlInstaller::commands).orElse(List.of());
        return new Reply.Gpu(
                gpu.kind().name().toLowerCase(Locale.ROOT).replace('_', '-'),
                gpu.text() + (lacksGgml && commands.isEmpty() ? " " + GgmlInstaller.remedy(environment) : ""),
                commands,
                lacksGgml && !GgmlInstaller.wasOffered(store));
    }
}
