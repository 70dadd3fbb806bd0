package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.util.Optional;
import shoal.bridge.library.LibraryLoading;

/** Receives ggml's log, and the failures with which it would end the process. */
final class Callbacks {
    private static final System.Logger LOG = System.getLogger(Ggml.class.getName());
    private static final int ERROR = 4;

    private Callbacks() {}

    static void install(Ggml ggml, SymbolLookup base) {
        ggml.call(Fn.LOG_SET, stub("log", "v:ipp"), 0);
        ggml.call(Fn.SET_ABORT_CALLBACK, stub("abort", "v:p"));
        // The Vulkan back end reports a lost device by a C++ exception, which ends in std::terminate.
        Optional<NativeFunction> setTerminate =
                base.find("_ZSt13set_terminatePFvvE").map(symbol -> new NativeFunction(symbol.address(), "p:p"));
        long before = setTerminate
                .map(function -> function.call(stub("terminate", "v:")))
                .orElse(0L);
        // ggml's destructors run when Java can no longer be called.
        LibraryLoading.atTheEnd(() -> {
            ggml.call(Fn.LOG_SET, 0, 0);
            ggml.call(Fn.SET_ABORT_CALLBACK, 0);
            setTerminate.ifPresent(function -> function.call(before));
        });
    }

    private static long stub(String method, String signature) {
        FunctionDescriptor descriptor = NativeFunction.descriptor(signature);
        try {
            MethodHandle target = MethodHandles.lookup().findStatic(Callbacks.class, method, descriptor.toMethodType());
            return Linker.nativeLinker()
                    .upcallStub(target, descriptor, Arena.global())
                    .address();
        } catch (ReflectiveOperationException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    static void log(int level, long text, long unused) {
        // Metal reports a failed step or mapping only here, and would return stale results or a broken buffer.
        if (level == ERROR && NativeFunction.text(text).matches("(?s).*(command buffer|ggml_metal_buffer_map).*")) {
            GgmlThread.abandonIfCurrent(NativeFunction.text(text));
        }
        LOG.log(
                level == ERROR ? System.Logger.Level.WARNING : System.Logger.Level.DEBUG,
                () -> NativeFunction.text(text));
    }

    static void abort(long text) {
        fail("ggml gave up at " + NativeFunction.text(text).replaceFirst("^\\S*[/\\\\]", ""));
    }

    static void terminate() {
        fail("its driver reported an error");
    }

    private static void fail(String why) {
        GgmlThread.abandonIfCurrent(why);
        LOG.log(
                System.Logger.Level.ERROR,
                "A device failed: " + why + ". Update ggml and the driver, or use --device cpu.");
    }
}
