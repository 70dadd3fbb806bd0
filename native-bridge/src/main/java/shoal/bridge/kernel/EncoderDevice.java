package shoal.bridge.kernel;

import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A device that computes the layers of a picture's encoder. It takes one layer at a time, and holds only that one's weights. So it needs
 * little memory beside a model, and that model's steps go on in between. All methods throw a {@code DeviceException} if it cannot.
 */
public interface EncoderDevice {
    /**
     * Rotary positions, with a number for each value of one head in each row. A value becomes itself × cos + its partner × sin.
     *
     * @param distance from a value to its partner
     */
    record Rotation(float[] cos, float[] sin, int headSize, int distance) {}

    /** @param stream the rows before the first layer */
    Encoding begin(float[] stream, int width, @Nullable Rotation rotation);

    /** One picture on its way through the layers. */
    interface Encoding extends AutoCloseable {
        /** @param lowering returns the stream after the layer */
        void compute(Function<Layer, EncoderRows> lowering);

        @Override
        void close();
    }

    /** The graph of one layer. */
    interface Layer {
        EncoderRows stream();

        /** Rotates the queries and keys, and lets each row attend to all. */
        EncoderRows attend(EncoderRows queries, EncoderRows keys, EncoderRows values, int heads, float scale);

        /** @param reader gets the rows' values once they are computed */
        void read(EncoderRows rows, Consumer<float[]> reader);
    }
}
