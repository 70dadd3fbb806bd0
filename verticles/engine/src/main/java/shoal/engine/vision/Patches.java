package shoal.engine.vision;

import shoal.bridge.kernel.host.HostEncoder.Chunk;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** The patches of a resized picture. Those of one token are numbered together, so that a chunk can be merged by itself. */
record Patches(Pixels pixels, int side, int merge) {
    int columns() {
        return pixels.width() / side;
    }

    int rows() {
        return pixels.height() / side;
    }

    int count() {
        return columns() * rows();
    }

    int perToken() {
        return merge * merge;
    }

    int column(int patch) {
        return patch / perToken() % (columns() / merge) * merge + patch % merge;
    }

    int row(int patch) {
        return patch / perToken() / (columns() / merge) * merge + patch % perToken() / merge;
    }

    /** The normalised values of each patch, colour after colour. */
    Rows values(Chunk chunk, float[] mean, float[] deviation) {
        Rows out = chunk.scratch().take(chunk.count(), Pixels.CHANNELS * side * side);
        float[] values = out.values();
        int written = 0;
        for (int patch = chunk.first(); patch < chunk.first() + chunk.count(); patch++) {
            int corner = (row(patch) * pixels.width() + column(patch)) * side;
            for (int colour = 0; colour < Pixels.CHANNELS; colour++) {
                for (int i = 0; i < side * side; i++) {
                    int level = pixels.rgb()[(corner + i / side * pixels.width() + i % side) * Pixels.CHANNELS + colour]
                            & 0xFF;
                    values[written++] = (level / 255f - mean[colour]) / deviation[colour];
                }
            }
        }
        return out;
    }
}
