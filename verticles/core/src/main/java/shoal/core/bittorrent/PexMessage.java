package shoal.core.bittorrent;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.stream.Collectors;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PeerAddress;
import shoal.codec.metainfo.Bencode;

/** A message of {@code ut_pex} (BEP 11): the peers that the sender has gained and lost since its last one. */
public record PexMessage(List<PeerAddress> added, List<PeerAddress> dropped) {
    /** @throws MalformedException if it is no dictionary, or an address is cut off */
    public static PexMessage parse(byte[] payload) {
        if (!(Bencode.parsePrefix(payload, 0).value() instanceof Bencode.Dict said)) {
            throw new MalformedException("a ut_pex message is no dictionary");
        }
        return new PexMessage(read(said, "added"), read(said, "dropped"));
    }

    private static List<PeerAddress> read(Bencode.Dict said, String key) {
        var all = new ArrayList<PeerAddress>();
        if (said.get(key) instanceof Bencode.Bytes(String v4)) {
            all.addAll(PeerAddress.list(v4, PeerAddress.V4_BYTES));
        }
        if (said.get(key + "6") instanceof Bencode.Bytes(String v6)) {
            all.addAll(PeerAddress.list(v6, PeerAddress.V6_BYTES));
        }
        return all;
    }

    /** @param id the receiver's number for the extension */
    public PeerMessage toMessage(int id) {
        var said = new HashMap<String, Bencode>();
        for (boolean v6 : List.of(false, true)) {
            String family = v6 ? "6" : "";
            said.put("added" + family, compact(added, v6));
            said.put("dropped" + family, compact(dropped, v6));
            // libtorrent passes over addresses that lack their byte of flags.
            said.put(
                    "added" + family + ".f",
                    Bencode.Bytes.of(
                            new byte
                                    [(int) added.stream()
                                            .filter(address -> address.isV6() == v6)
                                            .count()]));
        }
        return new PeerMessage.Extended(id, Bencode.Dict.of(said).encode());
    }

    private static Bencode compact(List<PeerAddress> addresses, boolean v6) {
        return new Bencode.Bytes(addresses.stream()
                .filter(address -> address.isV6() == v6)
                .map(PeerAddress::compact)
                .collect(Collectors.joining()));
    }
}
