package shoal.core.models;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;

/** The messages by which a pull brings a model's layers to the machines that will compute them. */
public sealed interface Delivery {
    /** Asks a machine that may coordinate where it would place the layers. */
    record AskPlan(Hash256 root) implements Delivery {}

    /** @param stages none if the model is loaded already, or is not placed by layers */
    record Plan(List<ModelFiles.Share> stages) implements Delivery {
        public Plan {
            stages = List.copyOf(stages);
        }
    }

    /** Has a machine fetch layers to its disk. It is answered at once, and repeated to learn how far they are. */
    record Bring(Hash256 root, LayerRange layers) implements Delivery {}

    /**
     * @param bytes those of the layers that are on the disk
     * @param totalBytes 0 while the machine lacks the header
     */
    record Brought(long bytes, long totalBytes) implements Delivery {
        public boolean isDone() {
            return totalBytes > 0 && bytes >= totalBytes;
        }
    }

    default MembershipFrame.Delivery toFrame() {
        var out = new ByteWriter();
        switch (this) {
            case AskPlan(Hash256 root) -> out.putVarint(0).putHash(root);
            case Plan(List<ModelFiles.Share> stages) ->
                ModelFieldCodec.putList(
                        out.putVarint(1),
                        stages,
                        stage -> putLayers(out.putHash(stage.machine().hash()), stage.layers()));
            case Bring(Hash256 root, LayerRange layers) ->
                putLayers(out.putVarint(2).putHash(root), layers);
            case Brought(long bytes, long totalBytes) ->
                out.putVarint(3).putVarint(bytes).putVarint(totalBytes);
        }
        return new MembershipFrame.Delivery(ByteBuffer.wrap(out.toBytes()));
    }

    /**  @throws MalformedException if the frame is no such message */
    static Delivery of(Frame frame) {
        if (!(frame instanceof MembershipFrame.Delivery(ByteBuffer message))) {
            throw new MalformedException("frame " + frame.type() + " is no message of a delivery");
        }
        var in = new ByteCursor(message.duplicate());
        return switch ((int) in.readVarint("kind of message", 0, 3)) {
            case 0 -> new AskPlan(in.readHash("root"));
            case 1 ->
                new Plan(ModelFieldCodec.list(
                        in, () -> new ModelFiles.Share(new NodeId(in.readHash("machine")), readLayers(in))));
            case 2 -> new Bring(in.readHash("root"), readLayers(in));
            default -> new Brought(ModelFieldCodec.number(in), ModelFieldCodec.number(in));
        };
    }

    private static void putLayers(ByteWriter out, LayerRange layers) {
        out.putVarint(layers.first()).putVarint(layers.last());
    }

    private static LayerRange readLayers(ByteCursor in) {
        int first = (int) in.readVarint("first layer", 0, LayerRange.MAX_LAYERS - 1);
        return new LayerRange(first, (int) in.readVarint("last layer", first, LayerRange.MAX_LAYERS - 1));
    }
}
