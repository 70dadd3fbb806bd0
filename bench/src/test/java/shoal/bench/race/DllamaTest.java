package shoal.bench.race;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;

class DllamaTest {
    private static final String SUMMARY = """
            nTokens: 512
            tokens/s: 30.25
            nTokens: 24
            tokens/s: 9.50
            """;

    @TempDir
    Path folder;

    @Test
    void ratesCountOnlyForTheTokensThatWereAsked() throws IOException {
        assertEquals(new Dllama.Rates(30.25, 9.5), Dllama.rates(SUMMARY, 512, 24));
        assertEquals(
                "it computed 24 tokens instead of 25",
                assertThrows(IOException.class, () -> Dllama.rates(SUMMARY, 512, 25))
                        .getMessage());
        assertThrows(IOException.class, () -> Dllama.rates("", 512, 24));
    }

    @Test
    void aMixtureIsNotRacedAsIfItWereDense() throws IOException {
        try (var mixture = ModelFile.open(RandomModels.get(folder, "mixtral-tiny", FileType.Q8_0, _ -> {}))) {
            assertThrows(IOException.class, () -> DllamaFiles.shapedLike(mixture.header()));
        }
    }

    /** The program refuses a file with a byte too many or too few. */
    @Test
    @Tag("deep")
    @Tag("benches")
    void theProgramItselfRunsTheFiles() throws Exception {
        String binaries = System.getenv("SHOAL_DLLAMA");
        assumeTrue(
                binaries != null && Files.isDirectory(Path.of(binaries)), "SHOAL_DLLAMA names no folder with dllama");
        Path model = RandomModels.get(folder, "llama-tiny", FileType.Q8_0, _ -> {});
        try (var rival = new Dllama(Path.of(binaries), model, 1, 64)) {
            Dllama.Rates rates = rival.turn(40, 8);
            assertTrue(rates.prompt() > 0 && rates.answer() > 0, rates::toString);
        }
    }
}
