package shoal.verticles.cli;

import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.group.Mesh;
import shoal.bridge.kernel.host.GroupLeader;
import shoal.bridge.kernel.host.HelperStage;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.Offload;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.mesh.MeshPort;

/** A leader and a helper over real sockets, as a program that {@link GroupsIT} runs in a network namespace that drops packets. */
final class LossyGroup {
    static final int TOKENS = 24;

    private LossyGroup() {}

    static void main(String[] arguments) throws Exception {
        var cpu = new KernelSettings(KernelSettings.CPU, 1);
        try (ModelFile file = ModelFile.open(Path.of(arguments[0]));
                var kernels = (HostKernels) KernelChoice.of(cpu).provider().open(cpu);
                var port = new MeshPort(new Endpoint("127.0.0.1", 0));
                Stage stage = Architectures.open(
                        file, Architectures.config(file.header()).allLayers(), StageSettings.of(kernels))) {
            float[] alone = generate(stage);
            MeshPort.Seat seat = port.seat(Hash256.ZERO, 1);
            GroupLeader leader = GroupLeader.of(stage.compiled(), RowShares.even(2), true, Serves.ALL);
            leader.use(
                    port.seat(Hash256.ZERO, 0).link(Set.of(), Map.of(1, new Endpoint("127.0.0.1", port.port()))),
                    _ -> {},
                    Throwable::printStackTrace);
            Mesh mesh = seat.link(Set.of(0), Map.of());
            HelperStage helper = kernels.helper(
                    Architectures.program(file, stage.range(), StageSettings.of(kernels)),
                    RowShares.even(2),
                    1,
                    Offload.NONE);
            Thread serving = Thread.ofPlatform().start(() -> helper.serve(mesh, stage.contextLength(), _ -> {}));
            boolean same = Arrays.equals(alone, generate(stage));
            System.out.println("same bits: " + same + ", linked: " + leader.isLinked(1));
            leader.close();
            serving.join();
        }
    }

    private static float[] generate(Stage stage) {
        float[] logits = new float[stage.outputWidth()];
        try (SequenceMemory sequence = stage.openSequence()) {
            for (int position = 0; position < TOKENS; position++) {
                stage.run(
                        Batch.ofTokens(sequence, position, new int[] {position + 5}, Batch.Wanted.LAST),
                        MemorySegment.ofArray(logits));
            }
        }
        return logits;
    }
}
