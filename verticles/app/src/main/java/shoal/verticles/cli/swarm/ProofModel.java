package shoal.verticles.cli.swarm;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ReductionOrder;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.audit.AuditMessage;
import shoal.core.audit.Choosing;
import shoal.core.audit.Evidence;
import shoal.core.audit.HashChain;
import shoal.core.audit.Receipt;
import shoal.core.audit.SignedClaim;
import shoal.core.audit.StageSetup;
import shoal.engine.generate.Recomputation;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageArithmetic;
import shoal.engine.sampling.Sampler;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.migration.SignedSamplingMigration;
import shoal.verticles.store.FileHasher;

/** A model file on this machine, with which receipts and evidence are recomputed. */
final class ProofModel implements AutoCloseable {
    private final Path path;
    private final Hash256 root;
    private final ModelFile file;
    private final Kernels kernels;

    ProofModel(Environment environment, String name) throws IOException {
        path = Models.resolve(name, environment);
        file = ModelFile.open(path);
        root = new FileHasher(BlockHashers.best()).hash(path).piecesRoot();
        kernels = KernelChoice.open(new KernelSettings(
                        KernelSettings.CPU, Runtime.getRuntime().availableProcessors()))
                .kernels();
    }

    /** The result that the evidence's node should have signed. */
    Hash256 recompute(Evidence evidence) throws IOException {
        StageSetup setup = evidence.claim().claim().setup();
        // A shard is known to be a part of the whole model only by the coordinator's word, which evidence must not
        // need.
        requireRoot(
                setup.file(),
                setup.file().equals(setup.model()) ? evidence.model() : "the shard with layers " + setup.layers());
        if (!Recomputation.canRepeat(setup)) {
            throw new MalformedException(
                    "the node's kernels add in another order, so another result would prove nothing");
        }
        try (Stage stage = Recomputation.open(file, setup, kernels);
                var sequence = new Recomputation(stage, setup, evidence.choosing(), this::sampler)) {
            evidence.rows().forEach(sequence::add);
            if (!sequence.claim().isAbout(evidence.claim().claim())) {
                throw new MalformedException("its input does not fit these layers");
            }
            return sequence.claim().result();
        }
    }

    /** @throws MalformedException unless the model gives the receipt's tokens and text */
    void recompute(Receipt receipt) throws IOException {
        requireRoot(receipt.root(), receipt.model());
        if (receipt.pictures()) {
            throw new IOException("the prompt had pictures, which a receipt does not hold; verify it without --model");
        }
        List<Integer> sequence = receipt.sequence();
        int prompt = receipt.promptTokens().size();
        List<StageSetup> setups = setups(receipt);
        List<ByteBuffer> rows = new ArrayList<>(List.of(HashChain.rows(sequence.subList(0, sequence.size() - 1))));
        for (StageSetup setup : setups) {
            Choosing choosing = setup == setups.getLast()
                    ? Choosing.of(receipt.sampling(), prompt, prompt, SamplingState.START, sequence)
                    : null;
            rows = run(setup, choosing, rows);
        }
        int position = prompt;
        for (ByteBuffer chosen : rows) {
            for (; chosen.hasRemaining(); position++) {
                int token = chosen.getInt();
                if (token != sequence.get(position)) {
                    throw new MalformedException("token " + (position - prompt + 1) + " of the answer is "
                            + sequence.get(position) + ", and the model gives " + token + " here" + doubt(receipt));
                }
            }
        }
        var text = new ByteArrayOutputStream();
        Tokenizer tokenizer = tokenizer();
        receipt.tokens().forEach(token -> text.writeBytes(tokenizer.bytes(token, true)));
        if (!text.toString(StandardCharsets.UTF_8).equals(receipt.text())) {
            throw new MalformedException("its text is not what its tokens stand for");
        }
    }

    /** Returns why different tokens need not mean that a node lied; it is empty if they do. */
    private static String doubt(Receipt receipt) {
        boolean exact = receipt.legs().stream()
                .flatMap(leg -> leg.stages().stream())
                .map(Receipt.Share::claim)
                .allMatch(signed ->
                        signed != null && Recomputation.canRepeat(signed.claim().setup()));
        if (receipt.namesHelpers()) {
            return ". That convicts no node: a stage took values from helpers, which may be wrong or give other bits";
        }
        return exact && receipt.legs().size() == 1
                ? ""
                : ". That convicts no node: stages changed on the way, signed nothing, or have kernels that give other bits";
    }

    /** As the last stages were set up. Of a stage that did not sign, the shipped profile is assumed, which follows the others into int8. */
    private List<StageSetup> setups(Receipt receipt) {
        if (receipt.legs().isEmpty()) {
            throw new MalformedException("it names no stages");
        }
        List<Receipt.Share> shares = receipt.legs().getLast().stages();
        // A stage that has not signed is taken to compute as the first that has, on a CPU.
        Arithmetic unsigned = shares.stream()
                .flatMap(share -> Stream.ofNullable(share.claim()))
                .map(signed -> signed.claim().setup().arithmetic().onCpus(ReductionOrder.NAME))
                .findFirst()
                .orElse(StageArithmetic.CPU.withCorrected(Arithmetic.Corrected.YES));
        var setups = new ArrayList<StageSetup>();
        for (Receipt.Share share : shares) {
            SignedClaim own = share.claim();
            SignedClaim next = setups.size() + 1 < shares.size()
                    ? shares.get(setups.size() + 1).claim()
                    : null;
            int first = setups.isEmpty() ? 0 : setups.getLast().layers().last() + 1;
            if (share.layers().first() != first) {
                throw new MalformedException("none of its stages begins with layer " + first);
            }
            ActivationType input =
                    setups.isEmpty() ? ActivationType.F32 : setups.getLast().output();
            setups.add(
                    own != null
                            ? own.claim().setup()
                            : new StageSetup(
                                    root,
                                    root,
                                    share.layers(),
                                    unsigned.textInClaims(),
                                    unsigned.cache(),
                                    Integer.MAX_VALUE,
                                    input,
                                    next == null
                                            ? ActivationType.F32
                                            : next.claim().setup().input()));
        }
        return setups;
    }

    private List<ByteBuffer> run(StageSetup setup, @Nullable Choosing choosing, List<ByteBuffer> input) {
        var output = new ArrayList<ByteBuffer>();
        try (Stage stage = Recomputation.open(file, setup, kernels);
                var sequence = new Recomputation(stage, setup, choosing, this::sampler)) {
            int batchBytes = AuditMessage.MAX_ROWS * sequence.inputRowBytes();
            for (ByteBuffer rows : input) {
                for (int at = 0; at < rows.limit(); at += batchBytes) {
                    output.add(sequence.add(rows.slice(at, Math.min(batchBytes, rows.limit() - at))));
                }
            }
        }
        return output;
    }

    private void requireRoot(Hash256 wanted, String what) throws IOException {
        if (!root.equals(wanted)) {
            throw new IOException(path + " has the root " + root.toShortHex() + ", and this was computed with "
                    + wanted.toShortHex() + ". Give --model that very file: " + what);
        }
    }

    private Tokenizer tokenizer() {
        return Tokenizers.of(file.header());
    }

    @Override
    public void close() {
        kernels.close();
        file.close();
    }

    private Sampler sampler(Sampling signed) {
        return Sampler.of(SignedSamplingMigration.read(signed), this::tokenizer);
    }
}
