package shoal.engine.vision;

/** A picture as rows of red, green and blue bytes. The array is not copied. */
public record Pixels(int width, int height, byte[] rgb) {
    public static final int CHANNELS = 3;

    public Pixels {
        if (width < 1 || height < 1 || (long) CHANNELS * width * height != rgb.length) {
            throw new IllegalArgumentException(rgb.length + " bytes are no picture of " + width + " × " + height);
        }
    }

    /** The same pixels as Pillow's {@code resize} with {@code BICUBIC} gives, with which the projectors were trained. */
    public Pixels resized(int newWidth, int newHeight) {
        return Resampling.BICUBIC.resize(this, newWidth, newHeight);
    }
}
