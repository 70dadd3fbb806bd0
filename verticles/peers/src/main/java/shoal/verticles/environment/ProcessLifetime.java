package shoal.verticles.environment;

import java.io.IOException;
import java.lang.reflect.Proxy;
import shoal.bridge.library.ProcessEnd;

/** The JVM's own signals, shutdown hooks and exit. */
final class ProcessLifetime implements Lifetime {
    @Override
    public Hook atExit(String name, Runnable task) {
        Thread hook = Thread.ofPlatform().name(name).unstarted(task);
        Runtime.getRuntime().addShutdownHook(hook);
        return () -> {
            try {
                Runtime.getRuntime().removeShutdownHook(hook);
                return true;
            } catch (IllegalStateException shuttingDown) {
                return false;
            }
        };
    }

    @Override
    public void exit(int code) {
        ProcessEnd.exit(code);
    }

    @Override
    public void halt(int code) {
        Runtime.getRuntime().halt(code);
    }

    @Override
    public void atKill(Runnable task) {}

    @Override
    public Process spawn(ProcessBuilder command) throws IOException {
        return command.start();
    }

    @Override
    public void terminate(ProcessHandle other) throws IOException, InterruptedException {
        if (!other.destroy() && other.isAlive()) {
            throw new IOException("process " + other.pid() + " is another user's. Run shoal down as that user.");
        }
        // A process whose parent never asks for its exit code stays alive, but has no command any more.
        while (other.isAlive() && other.info().command().isPresent()) {
            Thread.sleep(50);
        }
    }

    /** The JDK has signals only as sun.misc.Signal (module jdk.unsupported), which is found by name. */
    @Override
    public boolean onSignal(String name, Runnable action) {
        try {
            Class<?> signal = Class.forName("sun.misc.Signal");
            Class<?> handler = Class.forName("sun.misc.SignalHandler");
            Object ours = Proxy.newProxyInstance(
                    Lifetime.class.getClassLoader(), new Class<?>[] {handler}, (proxy, method, arguments) -> {
                        switch (method.getName()) {
                            case "handle" -> action.run();
                            case "equals" -> {
                                return proxy == arguments[0];
                            }
                            case "hashCode" -> {
                                return System.identityHashCode(proxy);
                            }
                            default -> {
                                return "SIG" + name;
                            }
                        }
                        return null;
                    });
            Object number = signal.getConstructor(String.class).newInstance(name);
            signal.getMethod("handle", signal, handler).invoke(null, number, ours);
            return true;
        } catch (ReflectiveOperationException | RuntimeException notHere) {
            return false;
        }
    }
}
