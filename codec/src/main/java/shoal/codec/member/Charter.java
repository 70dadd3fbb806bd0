package shoal.codec.member;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Varint;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;

/**
 * What the owner's {@code shoal up} says about the swarm.
 *
 * @param cluster the {@code cluster.name} of all its roles
 * @param isPrivate whether text and token ids stay on the owner's machine, so that it has no standby
 * @param addresses of the owner's rendezvous
 * @param relays that the owner named
 * @param models the names of the models' files
 * @param modelBytes of all of them together
 * @param presets by the names in models; older versions neither write nor read them
 */
public record Charter(
        String name,
        String cluster,
        boolean isPrivate,
        List<Endpoint> addresses,
        List<Endpoint> relays,
        List<String> models,
        long modelBytes,
        Map<String, ModelPreset> presets) {
    private static final int MAX_MODELS = 64;

    public Charter {
        Member.requireName(name);
        Bounds.requireText("cluster", cluster, Frame.MAX_TEXT_BYTES);
        Bounds.requireRange("models", models.size(), 0, MAX_MODELS);
        models.forEach(model -> Bounds.requireText("model", model, Frame.MAX_TEXT_BYTES));
        addresses = Fields.bounded(addresses);
        relays = Fields.bounded(relays);
        models = List.copyOf(models);
        presets = Map.copyOf(presets);
        Bounds.requireRange(
                "bytes of presets",
                presets.values().stream()
                        .mapToLong(preset -> preset.toBytes().length)
                        .sum(),
                0,
                ModelPreset.MAX_BYTES);
        if (!models.containsAll(presets.keySet())) {
            throw new IllegalArgumentException(
                    "there are presets for " + presets.keySet() + ", but the models are " + models);
        }
    }

    /** One without presets. */
    public Charter(
            String name,
            String cluster,
            boolean isPrivate,
            List<Endpoint> addresses,
            List<Endpoint> relays,
            List<String> models,
            long modelBytes) {
        this(name, cluster, isPrivate, addresses, relays, models, modelBytes, Map.of());
    }

    public ModelPreset presetOf(String model) {
        return presets.getOrDefault(model, ModelPreset.NONE);
    }

    public Charter withAddresses(List<Endpoint> others) {
        return new Charter(name, cluster, isPrivate, others, relays, models, modelBytes, presets);
    }

    void write(ByteWriter out) {
        out.putText(name).putText(cluster).putVarint(isPrivate ? 1 : 0);
        Fields.putAddresses(out, addresses);
        Fields.putAddresses(out, relays);
        out.putVarint(models.size());
        models.forEach(out::putText);
        out.putVarint(modelBytes);
    }

    /** They end the roster, where older versions do not look, and pass them on with its signed bytes. */
    void writePresets(ByteWriter out) {
        if (!presets.isEmpty()) {
            models.forEach(model -> out.putSizedBytes(
                    presets.containsKey(model) ? presetOf(model).toBytes() : new byte[0]));
        }
    }

    Charter readPresets(ByteCursor in) {
        var read = new HashMap<String, ModelPreset>();
        for (String model : in.remaining() == 0 ? List.<String>of() : models) {
            byte[] preset = in.readSizedBytes("preset", ModelPreset.MAX_BYTES);
            if (preset.length > 0) {
                read.put(model, ModelPreset.parse(preset));
            }
        }
        return new Charter(name, cluster, isPrivate, addresses, relays, models, modelBytes, read);
    }

    static Charter read(ByteCursor in) {
        return new Charter(
                in.readText("name", Member.MAX_NAME_BYTES),
                in.readText("cluster", Frame.MAX_TEXT_BYTES),
                Fields.readFlag(in, "private"),
                Fields.readAddresses(in),
                Fields.readAddresses(in),
                Fields.readList(in, "models", MAX_MODELS, () -> in.readText("model", Frame.MAX_TEXT_BYTES)),
                in.readVarint("model bytes", 0, Varint.MAX));
    }
}
