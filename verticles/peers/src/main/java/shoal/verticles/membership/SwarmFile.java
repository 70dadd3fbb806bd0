package shoal.verticles.membership;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.core.member.Act;
import shoal.core.member.Administration;
import shoal.core.member.Invitation;
import shoal.core.member.Ledger;
import shoal.core.member.Signed;
import shoal.core.member.SwarmRecords;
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
 * @param id names the folder of the swarm's other records
 * @param ledger the invitations that this machine has given out
 * @param predecessor the id of the swarm that this one succeeds; else empty
 */
record SwarmFile(
        String id, NodeId owner, Signed membership, Administration administration, Ledger ledger, String predecessor) {
    /** Format 1 is the same without acts. */
    private static final int FORMAT = 2;

    private static final long MAX_BYTES = 32 << 20;

    SwarmFile {
        if (!id.matches("\\p{XDigit}+") || !predecessor.matches("\\p{XDigit}*")) {
            throw new MalformedException("a swarm's id is not hexadecimal");
        }
    }

    /** One key may found several swarms, each with another serial of its own. */
    static String idOf(NodeId owner, Administration administration) {
        return Hash256.sha256(new ByteWriter()
                        .putHash(owner.hash())
                        .putLong(administration.signedRoster().owner().serial())
                        .toBytes())
                .toHex()
                .substring(0, 32);
    }

    SwarmFile with(Administration next, Ledger invitations) {
        return new SwarmFile(id, owner, membership, next, invitations, predecessor);
    }

    static Path in(Path store) {
        return store.resolve("swarm.json");
    }

    /** @throws MalformedException if it is damaged */
    static SwarmFile read(Path file) throws IOException {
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
            Administration known = Administration.of(owner, new SwarmRecords(signed(json.path("roster")), acts));
            for (JsonNode other : json.path("other_rosters")) {
                known = known.merge(new SwarmRecords(signed(other), List.of()));
            }
            return new SwarmFile(
                    json.path("id").asString(idOf(owner, known)),
                    owner,
                    signed(json.path("membership")),
                    known,
                    new Ledger(entries),
                    json.path("predecessor").asString(""));
        } catch (JacksonException | IllegalArgumentException damaged) {
            throw new MalformedException("it is not the JSON that Shoal wrote", damaged);
        }
    }

    /** Replaces the file at once and waits for the disk, so that no crash undoes a removal. */
    void write(Path file) throws IOException {
        SwarmRecords records = administration.records();
        ObjectNode json = JsonMapper.shared()
                .createObjectNode()
                .put("format", FORMAT)
                .put("id", id)
                .put("predecessor", predecessor)
                .put("owner", owner.toHex())
                .put("membership", text(membership))
                .put("roster", text(records.roster()));
        records.acts().forEach(act -> json.withArrayProperty("acts").add(text(act.signed())));
        administration
                .otherRosters()
                .forEach(other -> json.withArrayProperty("other_rosters").add(text(other)));
        ArrayNode invitations = json.putArray("invitations");
        for (Ledger.Entry entry : ledger.entries()) {
            ArrayNode usedBy = invitations
                    .addObject()
                    .put("signed", text(entry.signed()))
                    .put("withdrawn", entry.withdrawn())
                    .putArray("used_by");
            entry.usedBy().forEach(id -> usedBy.add(id.toHex()));
        }
        AtomicFile.write(file, json.toPrettyString() + "\n", AtomicFile.Option.DURABLE);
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
