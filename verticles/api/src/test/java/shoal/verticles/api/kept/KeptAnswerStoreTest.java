package shoal.verticles.api.kept;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.NodeId;
import shoal.core.kept.AnswerCopy;
import shoal.core.kept.AnswerCopyInput;
import shoal.core.kept.AnswerRequestContext;
import shoal.core.kept.AnswerTranscript;
import shoal.verticles.api.http.ApiException;

final class KeptAnswerStoreTest {
    private final KeptAnswerStore shelf = new KeptAnswerStore(100_000, _ -> {});

    private KeptAnswer begin(String id, String user, int questionBytes) {
        var question = new AnswerTranscript.Question(AnswerTranscript.CHAT, ByteBuffer.allocate(questionBytes));
        return shelf.add(new KeptAnswer(
                id, user, new AnswerCopy(NodeId.ofPublicKey(new byte[1]), question, AnswerRequestContext.ANY)));
    }

    private void change(KeptAnswer answer, AnswerCopyInput... inputs) {
        List.of(inputs).forEach(input -> answer.replica.handle(input, 0));
        shelf.count(answer);
    }

    private void finish(String id, String user, int letters) {
        change(
                begin(id, user, 0),
                new AnswerCopyInput.Begin(),
                new AnswerCopyInput.Wrote(AnswerTranscript.Growth.ofText("", "a".repeat(letters))),
                new AnswerCopyInput.Ended(new AnswerTranscript.End("{}", true)));
    }

    private List<String> keptAfter(Duration time) {
        shelf.tidy(time.toNanos());
        return shelf.all().stream().map(each -> each.id).toList();
    }

    @Test
    void anAnswerWaitsForADay() {
        finish("done", "ann", 1);
        begin("running", "ann", 1);
        assertEquals(List.of("done", "running"), keptAfter(Duration.ofHours(23)));
        assertEquals(List.of("running"), keptAfter(Duration.ofHours(25)));
    }

    @Test
    void whoHoldsMostMakesRoom() {
        finish("ann's", "ann", 10_000);
        finish("ben's first", "ben", 20_000);
        finish("ben's second", "ben", 20_000);
        assertEquals(List.of("ann's", "ben's second"), keptAfter(Duration.ZERO));
    }

    @Test
    void aQuestionThatHasNoRoomIsRefusedAndCostsNoOther() {
        for (int i = 0; i < KeptAnswerStore.MAX_RUNNING; i++) {
            begin("a" + i, "ann", 0);
        }
        assertThrows(ApiException.class, () -> begin("one more", "ann", 0));
        assertThrows(ApiException.class, () -> begin("large", "ben", 70_000));
        begin("small", "ben", 0);
        assertEquals(KeptAnswerStore.MAX_RUNNING + 1, keptAfter(Duration.ZERO).size());
    }

    @Test
    void answersThatEndGiveTheirPlacesBack() {
        finish("awaited", "ann", 1_000);
        for (int i = 0; i < 4_000; i++) {
            change(begin("a" + i, "ann", 30_000), new AnswerCopyInput.Stop());
        }
        List<String> kept = keptAfter(Duration.ZERO);
        assertEquals(List.of("awaited", "a3999"), List.of(kept.getFirst(), kept.getLast()));
        assertTrue(
                shelf.all().stream().mapToLong(each -> each.replica.sizeBytes()).sum() <= 100_000);
    }
}
