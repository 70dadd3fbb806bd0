package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class RequestFeatureTest {
    private static final Path DOCS = Path.of(System.getProperty("shoal.repository", ".."), "docs");

    @ParameterizedTest
    @EnumSource(RequestFeature.class)
    void theManualSaysWhatAFeatureGoesWithout(RequestFeature feature) throws IOException {
        String excluded = Arrays.stream(RequestFeature.values())
                .filter(other -> !RequestFeature.combine(feature, other))
                .map(RequestFeatureTest::name)
                .collect(Collectors.joining(", "));
        String row = "\n| " + name(feature) + " | " + (excluded.isEmpty() ? "–" : excluded) + " |";
        assertTrue(Files.readString(DOCS.resolve("embed/PROMPTS.md")).contains(row), row);
    }

    private static String name(RequestFeature feature) {
        return feature.name().toLowerCase(Locale.ROOT).replace('_', ' ').replace("kv ", "KV ");
    }

    @Test
    void aFeatureThatIsDroppedExcludesNoOther() {
        assertEquals(
                Set.of(RequestFeature.IMAGES, RequestFeature.KV_BACKUPS),
                RequestFeature.granted(
                        Set.of(RequestFeature.IMAGES, RequestFeature.AUDITS, RequestFeature.KV_BACKUPS)));
    }

    @ParameterizedTest
    @EnumSource(RequestState.Status.class)
    void theManualDrawsEveryStatus(RequestState.Status status) throws IOException {
        assertTrue(Files.readString(DOCS.resolve("ARCHITECTURE.md")).contains("--> " + status), status::toString);
    }
}
