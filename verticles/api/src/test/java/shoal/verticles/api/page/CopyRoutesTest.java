package shoal.verticles.api.page;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;
import shoal.core.models.ModelFiles;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;

class CopyRoutesTest {
    private static final Person ANN = new Person(1, "Ann", false, 0, 0);

    @Test
    void aDailyLimitForbidsACopyAndAPrivateSwarmNeedsTheRightToManage() {
        CopyRoutes.requireRights(ANN, false);
        CopyRoutes.requireRights(ANN.withRights(true, 0), true);
        CopyRoutes.requireRights(null, true);
        assertRefused(403, "shoal people set Ann --manage", () -> CopyRoutes.requireRights(ANN, true));
        assertRefused(403, "--daily-tokens none", () -> CopyRoutes.requireRights(ANN.withRights(true, 9), false));
    }

    @Test
    void onlyAListedModelThatABrowserRunsIsGiven() {
        ModelFiles small = model(1, CopyRoutes.MAX_BYTES);
        ModelFiles large = model(2, CopyRoutes.MAX_BYTES + 1);
        ModelFiles tuned = small.with(new Overlays(model(3, 9).weights(), null));
        ModelFiles drafted = small.with(new Overlays(null, model(4, 9).weights()));
        assertEquals(small.weights(), find(small, tuned, small));
        assertEquals(small.weights(), find(drafted, drafted));
        assertRefused(400, "over 2 GB", () -> find(large, large));
        assertRefused(400, "an adapter", () -> find(tuned, small, tuned));
        assertRefused(404, "does not have", () -> find(model(3, 9), tuned));
    }

    private static FileEntry find(ModelFiles wanted, ModelFiles... listed) {
        return CopyRoutes.weightsOf(Stream.of(listed), wanted.identity().toHex());
    }

    private static ModelFiles model(int number, long size) {
        Hash256 root = Hash256.sha256(new byte[number]);
        return new ModelFiles(
                new FileEntry(root, root, number + ".gguf", size),
                null,
                new ModelFiles.Facts("llama", "Q8_0", 1, 1, 1, "", List.of()),
                List.of(),
                List.of());
    }

    private static void assertRefused(int status, String words, Executable request) {
        ApiException refusal = assertThrows(ApiException.class, request);
        assertEquals(status, refusal.status());
        assertTrue(String.valueOf(refusal.getMessage()).contains(words), refusal::getMessage);
    }
}
