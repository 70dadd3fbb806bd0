package shoal.bridge.kernel.device;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import shoal.codec.gguf.GgmlType;

/** A source of kernels that is compiled by itself, in OpenCL C or CUDA C++ alike. */
public sealed interface KernelUnit {
    /** One word: {@code layers}, {@code hybrid}, or a tensor type in lower case. */
    String name();

    /** All of the source, its headers included. */
    String source();

    /** Returns the source for NVIDIA's compiler, followed by the NVIDIA-specific kernels. */
    default String cudaSource() {
        return source();
    }

    /** What does not look at weights. */
    record Layers() implements KernelUnit {
        @Override
        public String name() {
            return "layers";
        }

        @Override
        public String source() {
            return resource("portable.h") + resource("layers.cl") + resource("attention.cl") + resource("choices.cl");
        }
    }

    /** What only families with recurrent layers, latent attention or several streams need. Others never wait for its compilation. */
    record Hybrid() implements KernelUnit {
        @Override
        public String name() {
            return "hybrid";
        }

        @Override
        public String source() {
            return resource("portable.h") + resource("rows.cl") + resource("hybrid.cl");
        }
    }

    /** Products with matrices of one type, and rows of them. */
    record Products(GgmlType type) implements KernelUnit {
        @Override
        public String name() {
            return type.name().toLowerCase(java.util.Locale.ROOT);
        }

        @Override
        public String source() {
            String codebooks = type.name().matches("IQ[123]_.*") ? resource("codebooks.h") : "";
            return "#define TYPE_" + type.name() + "\n" + codebooks + resource("portable.h") + resource("products.cl");
        }

        @Override
        public String cudaSource() {
            return source() + resource("nvidia.cu") + resource("tensor.cu");
        }
    }

    private static String resource(String name) {
        try (InputStream in = KernelUnit.class.getResourceAsStream("/kernels/" + name)) {
            if (in == null) {
                throw new IllegalStateException("the source of the kernels, " + name + ", is not in the jar");
            }
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException failure) {
            throw new IllegalStateException(failure);
        }
    }
}
