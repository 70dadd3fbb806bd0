package shoal.codec.residency;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** The real {@link Affinity} spreads a rush over machines whose steps take a fifth longer for each further answer. */
class ReplicasTest {
    /** The mean time of a client's token. @param speeds the pipeline's first */
    private static double tokenTime(int clients, List<Double> speeds) {
        List<NodeId> serving = IntStream.range(0, speeds.size())
                .mapToObj(number -> new NodeId(Hash256.sha256(new byte[] {(byte) number})))
                .toList();
        var affinity = new Affinity();
        int[] running = new int[speeds.size()];
        for (int client = 0; client < clients; client++) {
            var conversation = new Affinity.Conversation(client, 0);
            running[serving.indexOf(affinity.choose(conversation, serving, id -> running[serving.indexOf(id)]))]++;
        }
        return IntStream.range(0, running.length)
                        .mapToDouble(at -> running[at] * (0.8 + 0.2 * running[at]) / speeds.get(at))
                        .sum()
                / clients;
    }

    @Test
    void theSlowestReplicasThatAreAllowedSlowNoRushDown() {
        for (int clients = 2; clients <= 64; clients++) {
            var speeds = new ArrayList<>(List.of(1.0));
            while (speeds.size() < Math.min(clients, 5)) {
                double before = tokenTime(clients, speeds);
                speeds.add(Replicas.leastSpeed(Math.ceilDiv(clients, speeds.size()), speeds.size() - 1));
                assertTrue(tokenTime(clients, speeds) <= before, clients + " clients on " + speeds);
            }
        }
    }

    @Test
    void aLargeRushTakesASlowerMachineThanASmallOne() {
        assertTrue(Replicas.leastSpeed(2, 0) > 0.8 && Replicas.leastSpeed(2, 0) < 1);
        assertTrue(Replicas.leastSpeed(32, 0) < 0.6);
    }

    @Test
    void aConversationStaysWithItsMachineWhenAllAreEquallyBusy() {
        List<NodeId> both = List.of(id(1), id(2));
        var affinity = new Affinity();
        var conversation = new Affinity.Conversation(1, 100);
        affinity.choose(conversation, both, machine -> machine.equals(id(1)) ? 1 : 0);

        assertEquals(id(2), affinity.choose(conversation, both, _ -> 5));
    }
}
