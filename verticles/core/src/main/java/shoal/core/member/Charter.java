package shoal.core.member;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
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
 * @param presets by the names in models
 * @param settings profile keys that hold under every coordinator, each with its value as JSON
 */
public record Charter(
        String name,
        String cluster,
        boolean isPrivate,
        List<Endpoint> addresses,
        List<Endpoint> relays,
        List<String> models,
        long modelBytes,
        Map<String, ModelPreset> presets,
        Map<String, String> settings) {
    private static final int MAX_MODELS = 64;
    private static final int MAX_SETTINGS = 256;

    /** The most that the keys and values of the settings may have together. */
    public static final int MAX_SETTINGS_BYTES = 32 << 10;

    public Charter {
        Member.requireName(name);
        Bounds.requireText("cluster", cluster, Frame.MAX_TEXT_BYTES);
        Bounds.requireRange("models", models.size(), 0, MAX_MODELS);
        models.forEach(model -> Bounds.requireText("model", model, Frame.MAX_TEXT_BYTES));
        addresses = MemberFieldCodec.bounded(addresses);
        relays = MemberFieldCodec.bounded(relays);
        models = List.copyOf(models);
        presets = Map.copyOf(presets);
        settings = Map.copyOf(settings);
        Bounds.requireRange("settings", settings.size(), 0, MAX_SETTINGS);
        Bounds.requireRange(
                "bytes of the swarm's settings",
                settings.entrySet().stream()
                        .mapToLong(each -> (each.getKey() + each.getValue()).getBytes(StandardCharsets.UTF_8).length)
                        .sum(),
                0,
                MAX_SETTINGS_BYTES);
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

    /** One without presets and settings. */
    public Charter(
            String name,
            String cluster,
            boolean isPrivate,
            List<Endpoint> addresses,
            List<Endpoint> relays,
            List<String> models,
            long modelBytes) {
        this(name, cluster, isPrivate, addresses, relays, models, modelBytes, Map.of(), Map.of());
    }

    public ModelPreset presetOf(String model) {
        return presets.getOrDefault(model, ModelPreset.NONE);
    }

    public Charter withAddresses(List<Endpoint> others) {
        return new Charter(name, cluster, isPrivate, others, relays, models, modelBytes, presets, settings);
    }

    public Charter withoutModels() {
        return new Charter(name, cluster, isPrivate, addresses, relays, List.of(), 0, Map.of(), settings);
    }

    Charter madePrivate() {
        return new Charter(name, cluster, true, addresses, relays, models, modelBytes, presets, settings);
    }

    public Charter withSetting(String key, String json) {
        var all = new HashMap<>(settings);
        all.put(key, json);
        return new Charter(name, cluster, isPrivate, addresses, relays, models, modelBytes, presets, all);
    }

    void write(ByteWriter out) {
        out.putText(name).putText(cluster).putVarint(isPrivate ? 1 : 0);
        MemberFieldCodec.putAddresses(out, addresses);
        MemberFieldCodec.putAddresses(out, relays);
        out.putVarint(models.size());
        models.forEach(out::putText);
        out.putVarint(modelBytes);
    }

    /** Presets and settings end the roster. A stored one may end before them. */
    void writeLaterFields(ByteWriter out) {
        if (!presets.isEmpty() || !settings.isEmpty()) {
            models.forEach(model -> out.putSizedBytes(
                    presets.containsKey(model) ? presetOf(model).toBytes() : new byte[0]));
        }
        if (!settings.isEmpty()) {
            out.putVarint(settings.size());
            new TreeMap<>(settings).forEach((key, value) -> out.putText(key).putText(value));
        }
    }

    Charter readLaterFields(ByteCursor in) {
        var read = new HashMap<String, ModelPreset>();
        for (String model : in.remaining() == 0 ? List.<String>of() : models) {
            byte[] preset = in.readSizedBytes("preset", ModelPreset.MAX_BYTES);
            if (preset.length > 0) {
                read.put(model, ModelPreset.parse(preset));
            }
        }
        var values = new HashMap<String, String>();
        if (in.remaining() > 0) {
            MemberFieldCodec.readList(
                            in,
                            "settings",
                            MAX_SETTINGS,
                            () -> Map.entry(
                                    in.readText("key", MAX_SETTINGS_BYTES), in.readText("value", MAX_SETTINGS_BYTES)))
                    .forEach(each -> values.put(each.getKey(), each.getValue()));
        }
        return new Charter(name, cluster, isPrivate, addresses, relays, models, modelBytes, read, values);
    }

    static Charter read(ByteCursor in) {
        return new Charter(
                in.readText("name", Member.MAX_NAME_BYTES),
                in.readText("cluster", Frame.MAX_TEXT_BYTES),
                MemberFieldCodec.readFlag(in, "private"),
                MemberFieldCodec.readAddresses(in),
                MemberFieldCodec.readAddresses(in),
                MemberFieldCodec.readList(in, "models", MAX_MODELS, () -> in.readText("model", Frame.MAX_TEXT_BYTES)),
                in.readVarint("model bytes", 0, Varint.MAX));
    }
}
