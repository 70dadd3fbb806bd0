package shoal.engine.gpu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.ggml.GgmlVersion;

class GgmlProviderTest {
    @ParameterizedTest
    @CsvSource({
        "1.1.1, 0.26.0, 13, true",
        "1.1.1, 0.26.0, 10.5, false",
        "1.1.1, 0.9.5, 20, false",
        "0.12.0, 0.9.5, 20, true"
    })
    void anOlderInstallationWinsIfItIsClearlyFasterAndLosesNoModel(
            String newer, String older, double gain, boolean wins) {
        assertEquals(
                wins,
                new GgmlProvider.Candidate(new GgmlVersion(older), true, gain)
                        .beats(new GgmlProvider.Candidate(new GgmlVersion(newer), false, 10)));
    }
}
