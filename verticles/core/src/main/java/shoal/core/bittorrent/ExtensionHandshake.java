package shoal.core.bittorrent;

import java.util.HashMap;
import java.util.Map;
import shoal.codec.base.MalformedException;
import shoal.codec.metainfo.Bencode;

/**
 * What a peer says of itself in the extension protocol (BEP 10). Each number is 0 where the peer has not said it.
 *
 * @param metadataId the number under which it takes {@code ut_metadata}
 * @param pexId the same for {@code ut_pex}
 * @param port where it listens
 * @param maxRequests how many requests it queues
 * @param client its program and version, printable and short
 */
public record ExtensionHandshake(
        int metadataId, int pexId, int metadataSize, int port, int maxRequests, String client) {
    public static final ExtensionHandshake NONE = new ExtensionHandshake(0, 0, 0, 0, 0, "");

    private static final int MAX_CLIENT_CHARACTERS = 40;

    /** Reads one that updates this one; a value out of its bounds counts as not said. @throws MalformedException if it is no dictionary */
    public ExtensionHandshake updatedBy(byte[] payload) {
        if (!(Bencode.parsePrefix(payload, 0).value() instanceof Bencode.Dict said)) {
            throw new MalformedException("the extension handshake is no dictionary");
        }
        Bencode.Dict ids = said.get("m") instanceof Bencode.Dict dict ? dict : Bencode.Dict.of(Map.of());
        String program = said.get("v") instanceof Bencode.Bytes(String text) ? text.replaceAll("[^ -~]", "") : client;
        return new ExtensionHandshake(
                number(ids, "ut_metadata", 255, metadataId),
                number(ids, "ut_pex", 255, pexId),
                number(said, "metadata_size", Integer.MAX_VALUE, metadataSize),
                number(said, "p", 65_535, port),
                number(said, "reqq", Integer.MAX_VALUE, maxRequests),
                program.substring(0, Math.min(program.length(), MAX_CLIENT_CHARACTERS)));
    }

    private static int number(Bencode.Dict dict, String key, int max, int otherwise) {
        return dict.get(key) instanceof Bencode.Int(long value) && value >= 0 && value <= max ? (int) value : otherwise;
    }

    public PeerMessage toMessage() {
        var said = numbers(Map.of("metadata_size", metadataSize, "p", port, "reqq", maxRequests));
        said.put("m", Bencode.Dict.of(numbers(Map.of("ut_metadata", metadataId, "ut_pex", pexId))));
        said.put("v", Bencode.Bytes.ofText(client));
        return new PeerMessage.Extended(0, Bencode.Dict.of(said).encode());
    }

    private static Map<String, Bencode> numbers(Map<String, Integer> all) {
        var said = new HashMap<String, Bencode>();
        all.forEach((key, value) -> {
            if (value > 0) {
                said.put(key, new Bencode.Int(value));
            }
        });
        return said;
    }
}
