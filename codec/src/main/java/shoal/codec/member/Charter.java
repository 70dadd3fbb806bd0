package shoal.codec.member;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Varint;
import shoal.codec.wire.Frame;

/**
 * What the owner's {@code shoal up} says about the swarm.
 *
 * @param cluster the {@code cluster.name} of all its roles
 * @param isPrivate whether text and token ids stay on the owner's machine, so that it has no standby
 * @param addresses of the owner's rendezvous
 * @param relays that the owner named
 * @param models the names of the models' files
 * @param modelBytes of all of them together
 */
public record Charter(
        String name,
        String cluster,
        boolean isPrivate,
        List<Endpoint> addresses,
        List<Endpoint> relays,
        List<String> models,
        long modelBytes) {
    private static final int MAX_MODELS = 64;

    public Charter {
        Member.requireName(name);
        Bounds.requireText("cluster", cluster, Frame.MAX_TEXT_BYTES);
        Bounds.requireRange("models", models.size(), 0, MAX_MODELS);
        models.forEach(model -> Bounds.requireText("model", model, Frame.MAX_TEXT_BYTES));
        addresses = Fields.bounded(addresses);
        relays = Fields.bounded(relays);
        models = List.copyOf(models);
    }

    public Charter withAddresses(List<Endpoint> others) {
        return new Charter(name, cluster, isPrivate, others, relays, models, modelBytes);
    }

    void write(ByteWriter out) {
        out.putText(name).putText(cluster).putVarint(isPrivate ? 1 : 0);
        Fields.putAddresses(out, addresses);
        Fields.putAddresses(out, relays);
        out.putVarint(models.size());
        models.forEach(out::putText);
        out.putVarint(modelBytes);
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
