package shoal.verticles.coordinator.requests;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.bus.JobMessage;

final class PresetRequestsTest {
    private static final ModelPreset PRESET =
            new ModelPreset(List.of(), "Serve.", List.of(), Map.of("num_predict", 9.0), List.of("User:"), "");

    private static JobMessage.StartGeneration request(int maxTokens, String stop) {
        return new JobMessage.StartGeneration(
                "id",
                new JobMessage.Prompt.Text("Once"),
                maxTokens,
                Sampling.GREEDY,
                SamplingValues.NONE,
                stop.isEmpty() ? List.of() : List.of(stop),
                JobMessage.EndTokens.OWN,
                null,
                false,
                false,
                new JobMessage.Client("id", "", null, false, false, false, null),
                null,
                null);
    }

    @Test
    void aRequestsOwnLimitAndStopTextsReplaceThePresets() {
        assertEquals(request(9, "User:"), RequestPreprocessor.withPreset(request(0, ""), PRESET));
        assertEquals(request(20, "."), RequestPreprocessor.withPreset(request(20, "."), PRESET));
    }
}
