package shoal.core.tracker;

import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Signalling without torrents: sockets that name the same model form a room, and send each other what WebRTC needs.
 *
 * @param <S> a socket
 */
public final class SignalRooms<S> {
    public static final int MAX_PEERS_TOLD = 50;

    /** @param peerId chosen by the tracker, so that no peer can pose as another */
    public record Member<S>(S socket, String modelId, String peerId) {}

    private final RandomGenerator random;
    private final Map<String, SampledMap<String, Member<S>>> rooms = new HashMap<>();

    public SignalRooms(RandomGenerator random) {
        this.random = random;
    }

    public Member<S> join(S socket, String modelId) {
        var id = new byte[10];
        random.nextBytes(id);
        var member = new Member<>(socket, modelId, HexFormat.of().formatHex(id));
        rooms.computeIfAbsent(modelId, _ -> new SampledMap<>()).put(member.peerId, member);
        return member;
    }

    /** The ids of a random choice of the others in the room. */
    public List<String> neighbours(Member<S> member) {
        return room(member).sample(MAX_PEERS_TOLD, other -> !other.equals(member), random).stream()
                .map(Member::peerId)
                .toList();
    }

    /** The socket of a peer in the sender's room, or null. */
    public @Nullable S find(Member<S> sender, String peerId) {
        Member<S> found = room(sender).get(peerId);
        return found == null ? null : found.socket;
    }

    /** Returns the sockets that stay in the room. */
    public List<S> leave(Member<S> member) {
        SampledMap<String, Member<S>> room = room(member);
        room.remove(member.peerId);
        if (room.size() == 0) {
            rooms.remove(member.modelId);
        }
        return room.values().stream().map(Member::socket).toList();
    }

    private SampledMap<String, Member<S>> room(Member<S> member) {
        return rooms.getOrDefault(member.modelId, new SampledMap<>());
    }
}
