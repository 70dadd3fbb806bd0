package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.core.audit.Claim;
import shoal.core.audit.Evidence;
import shoal.core.audit.Receipt;
import shoal.core.audit.SignedClaim;
import shoal.core.audit.SignedReceipt;
import shoal.core.audit.Verdict;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.config.JsonFault;
import shoal.verticles.config.JsonText;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.proof.ProofJson;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/** Checks a receipt or a piece of evidence, and says in plain words what it proves. */
final class ProofFile {
    private static final long MAX_BYTES = 1L << 30;
    private static final int SHOWN_CHARACTERS = 200;

    private final Path file;
    private final @Nullable ProofModel model;
    private final List<String> lines = new ArrayList<>();

    /** @param model null to check only what needs none */
    private ProofFile(Path file, @Nullable ProofModel model) {
        this.file = file;
        this.model = model;
    }

    /**
     * @param modelName as {@code --model}, or null
     * @return what the file proves, line by line
     * @throws MalformedException with the first thing that does not hold
     */
    static List<String> check(Environment environment, Path file, @Nullable String modelName) throws IOException {
        List<JsonNode> proofs = read(file);
        try (ProofModel model = modelName == null ? null : new ProofModel(environment, modelName)) {
            var checking = new ProofFile(file, model);
            for (JsonNode proof : proofs) {
                checking.check(proof);
            }
            return checking.lines.stream().map(ErrorLine::printable).toList();
        }
    }

    /** The file may also be an answer of the HTTP API, or the last event of one, as it came. */
    private static List<JsonNode> read(Path file) throws IOException {
        if (Files.isDirectory(file) || Files.size(file) > MAX_BYTES) {
            throw new IOException(file + " is no receipt and no evidence: it is a folder, or has more than 1 GiB");
        }
        JsonNode json;
        try {
            json = JsonText.parse(TextFile.read(file).strip().replaceFirst("^data:", ""));
        } catch (JacksonException malformed) {
            throw new MalformedException(file + " " + JsonFault.of(malformed), malformed);
        } catch (MalformedException twice) {
            throw new MalformedException(file + ": " + twice.getMessage(), twice);
        }
        List<JsonNode> proofs = json.path("shoal").isString()
                ? List.of(json)
                : json.has("receipt")
                        ? List.of(json.path("receipt"))
                        : json.path("receipts").valueStream().toList();
        if (proofs.isEmpty()) {
            throw new MalformedException(
                    file + " holds no receipt and no evidence. Ask for a receipt with \"receipt\": true,"
                            + " or with shoal generate --at HOST:PORT --receipt FILE");
        }
        return proofs;
    }

    private void check(JsonNode proof) throws IOException {
        try {
            if (ProofJson.is(proof, Verdict.class)) {
                throw new MalformedException("it is a verdict, which holds only hashes. Verify its evidence: "
                        + ProofJson.read(proof, Verdict.class).evidence());
            } else if (ProofJson.is(proof, Evidence.class)) {
                evidence(ProofJson.read(proof, Evidence.class));
            } else {
                receipt(ProofJson.read(proof, SignedReceipt.class));
            }
        } catch (MalformedException wrong) {
            throw new MalformedException(file + " is refused: " + wrong.getMessage(), wrong);
        }
    }

    private void evidence(Evidence evidence) throws IOException {
        evidence.check();
        Claim claim = evidence.claim().claim();
        String node = "node " + evidence.claim().node().toShortHex();
        lines.add("✓ Node " + evidence.claim().node() + " signed the result "
                + claim.result().toShortHex() + " for layers "
                + claim.setup().layers() + " of " + evidence.model() + ", and for the " + claim.length()
                + " positions of input in this file.");
        if (model == null) {
            lines.add("! Whether that result is false shows only with the model. Add --model MODEL.");
            return;
        }
        Hash256 right = model.recompute(evidence);
        if (right.equals(claim.result())) {
            throw new MalformedException(
                    "the result that " + node + " signed is right, so this is no evidence against it");
        }
        lines.add("✓ Recomputed here, the result is " + right.toShortHex() + ". So " + node
                + " lied, or its machine is faulty.");
    }

    private void receipt(SignedReceipt signed) throws IOException {
        signed.check();
        Receipt receipt = signed.receipt();
        lines.add("✓ Coordinator " + signed.coordinator().node() + " signed this answer of "
                + receipt.tokens().size()
                + " tokens to a prompt of " + receipt.promptTokens().size() + ": \""
                + Bounds.abridge(receipt.text(), SHOWN_CHARACTERS).replace("\n", "\\n") + "\"");
        lines.add("✓ The model is " + receipt.model() + ", root " + receipt.root() + ".");
        int prompt = receipt.promptTokens().size();
        for (Receipt.Leg leg : receipt.legs()) {
            lines.add("  Tokens " + (leg.first() - prompt + 1) + "-" + (leg.last() - prompt + 1)
                    + (receipt.endToken() != null && leg == receipt.legs().getLast()
                            ? ", the end token included:"
                            : ":"));
            for (Receipt.Share share : leg.stages()) {
                lines.add(share(share, leg));
                if (share.claim() != null) {
                    helpers(share.claim().claim());
                }
            }
        }
        if (model != null) {
            model.recompute(receipt);
            lines.add("✓ Recomputed here, the model gives these very tokens.");
        } else {
            lines.add(
                    "! The signatures show which machines vouch for the answer. Add --model MODEL to recompute it here.");
        }
        lines.add("! Anybody can make a key: compare the ids with those of 'shoal status --json'.");
    }

    private void helpers(Claim claim) {
        for (Claim.Help help : claim.helpers()) {
            lines.add("      with node " + help.node().toShortHex() + ", which had a share of " + help.positions()
                    + " of these " + claim.length() + " positions"
                    + (help.exact() ? "" : "; its kernels give other bits"));
        }
    }

    private static String share(Receipt.Share share, Receipt.Leg leg) {
        String subject = "layers " + share.layers() + " on node " + share.node().toShortHex();
        SignedClaim signed = share.claim();
        if (signed == null) {
            return "  ! " + subject + ": not signed, so this is the coordinator's word";
        }
        Claim claim = signed.claim();
        SignedClaim second = share.audit();
        String audit = second == null
                ? "; not audited"
                : "; " + second.node().toShortHex() + " recomputed 0-"
                        + (Math.min(claim.length(), second.claim().length()) - 1);
        return "  ✓ " + subject + ": signed for positions 0-" + (claim.length() - 1) + " of 0-" + (leg.last() - 1)
                + audit;
    }
}
