package shoal.codec.expert;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.ByteRange;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.core.expert.ExpertLru;
import shoal.core.expert.ExpertSlots;

final class ExpertRegistryTest {
    /** Layer 0 is dense, layer 3 is a draft block, and layer 2 has a wider type than layer 1. */
    static Gguf mixture(int stated) {
        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text("x"));
        metadata.put("x.block_count", new MetadataValue.UInt32(4));
        metadata.put("x.nextn_predict_layers", new MetadataValue.UInt32(1));
        metadata.put("x.expert_count", new MetadataValue.UInt32(stated));
        metadata.put("x.expert_used_count", new MetadataValue.UInt32(3));
        var tensors = new ArrayList<TensorInfo>();
        tensors.add(new TensorInfo("blk.0.ffn_up.weight", List.of(64L, 32L), GgmlType.Q8_0, 0));
        for (int layer = 1; layer < 4; layer++) {
            GgmlType type = layer == 2 ? GgmlType.F16 : GgmlType.Q8_0;
            tensors.add(new TensorInfo("blk." + layer + ".ffn_gate_up_exps.weight", List.of(64L, 64L, 8L), type, 0));
            tensors.add(new TensorInfo("blk." + layer + ".ffn_up_shexp.weight", List.of(64L, 32L), type, 0));
            tensors.add(new TensorInfo("blk." + layer + ".ffn_down_exps.weight", List.of(32L, 64L, 8L), type, 0));
        }
        return GgufWriter.write(metadata, tensors).gguf();
    }

    @Test
    void theExpertsOfALayerTileItsStacksAndNothingElse() {
        Gguf header = mixture(8);
        ExpertRegistry registry = ExpertRegistry.of(header);
        assertEquals(List.of(1, 2), registry.layers());
        assertEquals(8 * (96 * 68 + 96 * 128), registry.totalBytes());
        for (int layer : registry.layers()) {
            for (int part = 0; part < 2; part++) {
                TensorInfo stack = registry.stacks(layer).get(part);
                long at = header.fileOffset(stack);
                for (int expert = 0; expert < 8; expert++) {
                    ByteRange range =
                            registry.ranges(new ExpertId(layer, expert)).get(part);
                    assertEquals(at, range.offset());
                    at = range.end();
                }
                assertEquals(header.fileOffset(stack) + stack.sizeBytes(), at);
            }
        }
        assertEquals(List.of(2), registry.within(new LayerRange(2, 2)).layers());
        assertTrue(registry.within(new LayerRange(0, 0)).isEmpty());
    }

    @Test
    void aCountThatTheTensorsContradictIsRefused() {
        assertEquals(
                "tensor blk.1.ffn_gate_up_exps.weight holds 8 experts, and x.expert_count is 4",
                assertThrows(MalformedException.class, () -> ExpertRegistry.of(mixture(4)))
                        .getMessage());
    }

    @Test
    void slotsStayWithinEveryLimitAndLeaveNoRoomForAnother() {
        ExpertRegistry registry = ExpertRegistry.of(mixture(8));
        long least = ExpertSlots.leastBytes(registry);
        assertEquals(3 * 96 * 128, least);
        String refusal = assertThrows(IllegalArgumentException.class, () -> ExpertSlots.bySize(registry, least - 1))
                .getMessage();
        assertTrue(
                refusal.contains(
                        "is 36,863 bytes, but every token needs 3 experts of a layer at once, which take 36,864"),
                refusal);
        for (long limit = least; limit < 2 * registry.totalBytes(); limit += 1000) {
            Map<Long, Integer> slots = ExpertSlots.bySize(registry, limit);
            long left = limit
                    - slots.entrySet().stream()
                            .mapToLong(each -> each.getKey() * each.getValue())
                            .sum();
            assertTrue(left >= 0);
            slots.forEach((size, count) ->
                    assertTrue(count >= 1 && (count == 8 || (count < 8 && left < size)), slots::toString));
        }
    }

    @Test
    void theLeastRecentlyUsedExpertGoesUnlessItIsHot() {
        var lru = new ExpertLru(4);
        List<ExpertId> ids = IntStream.range(0, 4)
                .mapToObj(expert -> new ExpertId(0, expert))
                .toList();
        ids.forEach(lru::touch);
        IntStream.of(0, 0, 0, 1, 1, 1, 3, 2).forEach(expert -> lru.used(ids.get(expert)));
        assertEquals(ids.get(3), lru.victim(_ -> true, true));
        lru.demote(ids.get(2));
        assertEquals(ids.get(2), lru.victim(_ -> true, true));
        assertNull(lru.victim(lru::isHot, false), "a prefetch never displaces a hot expert");
        assertEquals(ids.get(0), lru.victim(lru::isHot, true));
    }
}
