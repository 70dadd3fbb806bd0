package shoal.verticles.proof;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.MalformedException;
import shoal.core.audit.AuditCodec;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Claim;
import shoal.core.audit.Evidence;
import shoal.core.audit.SignedClaim;
import shoal.core.audit.SignedReceipt;
import shoal.verticles.config.JsonText;
import shoal.verticles.identity.Identity;

class ProofJsonTest {
    /** A version without groups wrote and signed it. */
    private static final Path EARLIER =
            Path.of(System.getProperty("shoal.repository"), "verticles/peers/src/test/resources/receipt-1.json");

    @Test
    void anEarlierReceiptVerifiesAndKeepsItsFields() throws IOException {
        SignedReceipt receipt = earlier();
        receipt.check();
        assertEquals(
                Files.readString(EARLIER).strip().replace("receipt 1", "receipt 2"),
                ProofJson.write(receipt).toString().replace("\"thinking\":null,", ""));
    }

    @Test
    void aClaimKeepsItsHelpersAndIsNoEvidence(@TempDir Path directory) throws IOException {
        SignedReceipt receipt = earlier();
        SignedClaim helped = receipt.receipt()
                .legs()
                .getFirst()
                .stages()
                .getFirst()
                .claim()
                .claim()
                .helpedBy(List.of(new Claim.Help(receipt.coordinator().node(), 2, false)))
                .signedBy(Identity.loadOrCreate(directory.resolve("identity.pem")));
        var message = new AuditMessage.Claimed(helped);
        assertEquals(message, AuditCodec.read(AuditCodec.write(message)));

        Evidence evidence =
                ProofJson.read(ProofJson.write(new Evidence("model", helped, null, List.of())), Evidence.class);
        assertEquals(helped, evidence.claim());
        var refusal = assertThrows(MalformedException.class, evidence::check);
        assertTrue(refusal.getMessage().contains("which of them is at fault"), refusal::getMessage);
    }

    private static SignedReceipt earlier() throws IOException {
        return ProofJson.read(JsonText.parse(Files.readString(EARLIER)), SignedReceipt.class);
    }
}
