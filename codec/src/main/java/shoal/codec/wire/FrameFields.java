package shoal.codec.wire;

import static shoal.codec.wire.FrameDecoder.readFloat;
import static shoal.codec.wire.FrameDecoder.readList;
import static shoal.codec.wire.FrameEncoder.putFloat;

import java.util.List;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;

/** Reads and writes the fields that the frames of several subjects share. */
final class FrameFields {
    private FrameFields() {}

    static Contact readContact(ByteCursor c) {
        return new Contact(new NodeId(c.readHash("node id")), readEndpoints(c, Contact.MAX_ENDPOINTS));
    }

    static void putContact(ByteWriter w, Contact contact) {
        w.putHash(contact.id().hash());
        putEndpoints(w, contact.endpoints());
    }

    static List<Contact> readContacts(ByteCursor c) {
        return readList(c, "contacts", Frame.MAX_CONTACTS, 33, () -> readContact(c));
    }

    static void putContacts(ByteWriter w, List<Contact> contacts) {
        w.putVarint(contacts.size());
        contacts.forEach(contact -> putContact(w, contact));
    }

    static Endpoint readEndpoint(ByteCursor c) {
        return new Endpoint(c.readText("host", Endpoint.MAX_HOST_BYTES), (int) c.readVarint("port", 0, 65_535));
    }

    static void putEndpoint(ByteWriter w, Endpoint endpoint) {
        w.putText(endpoint.host()).putVarint(endpoint.port());
    }

    static List<Endpoint> readEndpoints(ByteCursor c, int max) {
        return readList(c, "endpoints", max, 2, () -> readEndpoint(c));
    }

    static void putEndpoints(ByteWriter w, List<Endpoint> endpoints) {
        w.putVarint(endpoints.size());
        endpoints.forEach(endpoint -> putEndpoint(w, endpoint));
    }

    static Epoch readEpoch(ByteCursor c) {
        return new Epoch(c.readInt("epoch"));
    }

    static FileEntry readFile(ByteCursor c) {
        return new FileEntry(
                c.readHash("info-hash"),
                c.readHash("pieces root"),
                c.readText("file name", 255),
                c.readVarint("size", 0, Varint.MAX));
    }

    static LayerRange readLayers(ByteCursor c) {
        return new LayerRange((int) c.readVarint("first layer", 0, LayerRange.MAX_LAYERS), (int)
                c.readVarint("last layer", 0, LayerRange.MAX_LAYERS));
    }

    static List<StageEntry> readStages(ByteCursor c) {
        return readList(
                c,
                "stages",
                GenerationFrame.GenerationStarted.MAX_STAGES,
                34,
                () -> new StageEntry(new NodeId(c.readHash("node")), readLayers(c)));
    }

    static void putStages(ByteWriter w, List<StageEntry> stages) {
        w.putVarint(stages.size());
        for (StageEntry stage : stages) {
            w.putHash(stage.node().hash());
            w.putVarint(stage.layers().first()).putVarint(stage.layers().last());
        }
    }

    static StopReason readStopReason(ByteCursor c) {
        int reason = c.readUnsignedByte("stop reason");
        StopReason[] reasons = StopReason.values();
        if (reason >= reasons.length) {
            throw new MalformedException("stop reason is " + reason + ", allowed 0.." + (reasons.length - 1));
        }
        return reasons[reason];
    }

    static List<String> readStops(ByteCursor c) {
        return readList(
                c,
                "stop texts",
                GenerationFrame.Generate.MAX_STOPS,
                1,
                () -> c.readText("stop text", GenerationFrame.Generate.MAX_STOP_BYTES));
    }

    static List<Integer> readTokens(ByteCursor c, String field, int max) {
        return readList(c, field, max, 1, () -> (int) c.readVarint("token", 0, Integer.MAX_VALUE));
    }

    static List<TokenLogprob> readTop(ByteCursor c) {
        return readList(
                c,
                "top log probabilities",
                Sampling.MAX_LOGPROBS,
                5,
                () -> new TokenLogprob(
                        (int) c.readVarint("token", 0, Integer.MAX_VALUE), readFloat(c, "log probability")));
    }

    static void putTop(ByteWriter w, List<TokenLogprob> top) {
        w.putVarint(top.size());
        for (TokenLogprob entry : top) {
            w.putVarint(entry.token());
            putFloat(w, entry.logprob());
        }
    }
}
