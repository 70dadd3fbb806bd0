package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.command.CommandException;
import shoal.codec.wire.FileEntry;

class ModelFileSelectorTest {
    private static final String FIRST = "m-00001-of-00002.gguf";
    private static final String SECOND = "m-00002-of-00002.gguf";

    private static Hash256 hash(int index) {
        return Hash256.sha256(new byte[] {(byte) index});
    }

    private static ModelFileSelector choice(@Nullable String wanted, String... names) {
        return new ModelFileSelector(
                IntStream.range(0, names.length)
                        .mapToObj(i -> new FileEntry(hash(i), hash(-1 - i), names[i], 1))
                        .toList(),
                wanted);
    }

    @Test
    void everyNameOfASetMeansTheJoinedFile() {
        for (String wanted : List.of("m", "m.gguf", FIRST, SECOND, hash(2).toHex())) {
            assertEquals(
                    "m.gguf",
                    choice(wanted, FIRST, SECOND, "m.gguf", "other.gguf").file().name(),
                    wanted);
        }
        assertEquals("m.gguf", choice(null, FIRST, SECOND, "m.gguf").file().name());
        assertEquals(
                "vocabulary.gguf",
                choice(null, FIRST, SECOND, "m.gguf", "vocabulary.gguf").file().name());
        assertEquals("M.GGUF", choice("M", "M.GGUF", "M2.gguf").file().name());
    }

    @Test
    void aSetThatIsNotJoinedSaysWhy() {
        assertNull(choice(FIRST, FIRST, SECOND).file());
        assertTrue(choice("m", FIRST).unjoinedSet().contains("lacks " + SECOND));
        assertTrue(choice(null, FIRST, SECOND).unjoinedSet().contains("hashing"));
        assertNull(choice("other", FIRST).unjoinedSet());
    }

    @Test
    void theHashOfOnePartPinsNoModel() {
        assertThrows(CommandException.class, () -> choice(hash(0).toHex(), FIRST, SECOND, "m.gguf"));
    }

    @Test
    void namesakesAreToldApartByHash() {
        String refusal = assertThrows(CommandException.class, choice("m", "m.gguf", "m.gguf")::file)
                .getMessage();
        assertTrue(refusal.contains(hash(1).toHex()), refusal);
        assertEquals(hash(1), choice(hash(1).toHex(), "m.gguf", "m.gguf").file().infoHash());
    }
}
