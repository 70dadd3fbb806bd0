package shoal.core.lifecycle;

import java.util.Comparator;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.core.models.ModelFacts;

/**
 * What a coordinator says of its model.
 *
 * @param file empty for a role that has not found its model
 * @param facts null until it has found the model. The chat template does not travel
 * @param trouble why no pipeline stands, as a sentence; else empty
 * @param gpuBytes of the model's size, on the GPUs of its pipeline. A {@link Report} carries them apart from the card
 */
public record CoordinatorStatus(
        NodeId coordinator,
        String file,
        @Nullable ModelFacts facts,
        CoordinatorState duty,
        boolean leads,
        String trouble,
        long gpuBytes) {
    public CoordinatorStatus(
            NodeId coordinator,
            String file,
            @Nullable ModelFacts facts,
            CoordinatorState duty,
            boolean leads,
            String trouble) {
        this(coordinator, file, facts, duty, leads, trouble, 0);
    }

    public CoordinatorStatus withGpuBytes(long bytes) {
        return new CoordinatorStatus(coordinator, file, facts, duty, leads, trouble, bytes);
    }

    /** Those that take requests come first, and then those that lead. */
    public static final Comparator<CoordinatorStatus> BEST_FIRST = Comparator.comparing(
                    (CoordinatorStatus card) -> !card.duty.takesRequests())
            .thenComparing(card -> !card.leads);

    private static final int MAX_TROUBLE_CHARACTERS = 1000;
    private static final int MAX_TEXT_BYTES = 4096;
    private static final int MAX_CAPABILITIES = 32;

    public boolean isReady() {
        return duty == CoordinatorState.SERVING;
    }

    void write(ByteWriter out) {
        out.putHash(coordinator.hash()).putText(file).putVarint(duty.ordinal()).putByte(leads ? 1 : 0);
        out.putText(Bounds.abridge(trouble, MAX_TROUBLE_CHARACTERS)).putByte(facts == null ? 0 : 1);
        if (facts != null) {
            out.putText(facts.digest())
                    .putVarint(facts.sizeBytes())
                    .putText(facts.architecture())
                    .putText(facts.quantization());
            out.putVarint(facts.layers()).putVarint(facts.hidden()).putVarint(facts.contextLength());
            out.putVarint(facts.capabilities().size());
            facts.capabilities().forEach(out::putText);
        }
    }

    static CoordinatorStatus read(ByteCursor in) {
        Supplier<String> text = () -> in.readText("a card's text", MAX_TEXT_BYTES);
        IntSupplier count = () -> (int) in.readVarint("a card's number", 0, Integer.MAX_VALUE);
        var coordinator = new NodeId(in.readHash("coordinator"));
        String file = text.get();
        CoordinatorState duty =
                CoordinatorState.values()[(int) in.readVarint("duty", 0, CoordinatorState.values().length - 1)];
        boolean leads = count.getAsInt() > 0;
        String trouble = text.get();
        ModelFacts facts = count.getAsInt() == 0
                ? null
                : new ModelFacts(
                        text.get(),
                        in.readVarint("size", 0, Long.MAX_VALUE),
                        text.get(),
                        text.get(),
                        count.getAsInt(),
                        count.getAsInt(),
                        count.getAsInt(),
                        "",
                        Stream.generate(text)
                                .limit(in.readCount("capabilities", MAX_CAPABILITIES, 1))
                                .toList());
        return new CoordinatorStatus(coordinator, file, facts, duty, leads, trouble);
    }
}
