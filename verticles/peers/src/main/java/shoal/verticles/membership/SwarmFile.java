package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.member.Act;
import shoal.codec.member.Invitation;
import shoal.codec.member.Ledger;
import shoal.codec.member.Signed;
import shoal.codec.member.SwarmRecords;
import shoal.codec.wire.Frame;
import shoal.verticles.config.TextFile;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * What a store remembers of its swarm, in {@code swarm.json}. It holds signed records and hashes of tickets, and nothing that lets
 * any machine in without the keys beside it.
 *
 * @param ledger the invitations that this machine has given out
 */
record SwarmFile(NodeId owner, Signed membership, SwarmRecords records, Ledger ledger) {
    /** A swarm without administrators keeps format 1, which earlier versions can open. */
    private static final int FORMAT = 2;

    private static final long MAX_BYTES = 32 << 20;

    static Path in(Path store) {
        return store.resolve("swarm.json");
    }

    /** @throws MalformedException if it is damaged */
    static SwarmFile read(Path store) throws IOException {
        Path file = in(store);
        if (Files.size(file) > MAX_BYTES) {
            throw new MalformedException("it has more than " + MAX_BYTES + " bytes");
        }
        try {
            JsonNode json = JsonMapper.shared().readTree(TextFile.read(file));
            if (json.path("format").asInt(0) > FORMAT) {
                throw new IOException(file + " was written by a newer Shoal. Update Shoal on this machine.");
            }
            NodeId owner = NodeId.parse(json.path("owner").asString(""));
            var entries = new ArrayList<Ledger.Entry>();
            for (JsonNode entry : json.path("invitations")) {
                Signed signed = signed(entry.path("signed"));
                List<NodeId> usedBy = entry.path("used_by")
                        .valueStream()
                        .map(id -> NodeId.parse(id.asString("")))
                        .toList();
                entries.add(new Ledger.Entry(
                        signed,
                        Invitation.unchecked(signed),
                        usedBy,
                        entry.path("withdrawn").asBoolean(false)));
            }
            List<Act> acts = json.path("acts")
                    .valueStream()
                    .map(act -> Act.unchecked(signed(act)))
                    .toList();
            return new SwarmFile(
                    owner,
                    signed(json.path("membership")),
                    new SwarmRecords(signed(json.path("roster")), acts),
                    new Ledger(entries));
        } catch (JacksonException | IllegalArgumentException damaged) {
            throw new MalformedException("it is not the JSON that Shoal wrote", damaged);
        }
    }

    /** Replaces the file at once and waits for the disk, so that no crash undoes a removal. */
    void write(Path store) throws IOException {
        ObjectNode json = JsonMapper.shared()
                .createObjectNode()
                .put("format", records.acts().isEmpty() ? 1 : FORMAT)
                .put("owner", owner.toHex())
                .put("membership", text(membership))
                .put("roster", text(records.roster()));
        records.acts().forEach(act -> json.withArrayProperty("acts").add(text(act.signed())));
        ArrayNode invitations = json.putArray("invitations");
        for (Ledger.Entry entry : ledger.entries()) {
            ArrayNode usedBy = invitations
                    .addObject()
                    .put("signed", text(entry.signed()))
                    .put("withdrawn", entry.withdrawn())
                    .putArray("used_by");
            entry.usedBy().forEach(id -> usedBy.add(id.toHex()));
        }
        AtomicFile.write(in(store), json.toPrettyString() + "\n", AtomicFile.Option.DURABLE);
    }

    static Signed signed(JsonNode base64) {
        return signed(base64.asString(""));
    }

    static Signed signed(String base64) {
        return Signed.parse(ByteBuffer.wrap(Base64.getDecoder().decode(base64)));
    }

    static String text(Signed signed) {
        return Base64.getEncoder().encodeToString(Frame.copy(signed.toBytes()));
    }
}
