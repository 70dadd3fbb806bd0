package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.verticles.peer.PeerConnection;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** The release that each member ran when this machine last met it. Reading never blocks, and any thread may. */
public final class MemberVersions {
    private static final Logger LOG = LoggerFactory.getLogger(MemberVersions.class);

    private static final int MAX_CHARACTERS = 20;

    private final SwarmFolder folder;
    private final Map<NodeId, PeerConnection> others = new ConcurrentHashMap<>();
    private final Map<String, String> byMachine = new ConcurrentHashMap<>();

    MemberVersions(SwarmFolder folder) {
        this.folder = folder;
        folder.find(SwarmFolder.VERSIONS).forEach(this::read);
    }

    private void read(Path file) {
        try {
            JsonMapper.shared()
                    .readTree(Files.readAllBytes(file))
                    .forEachEntry((id, version) -> byMachine.put(id, version.asString("")));
        } catch (IOException | JacksonException none) {
            LOG.debug("no member's version is known yet: {}", none.toString());
        }
    }

    /** Empty if it has not been met . */
    public String of(NodeId machine) {
        return byMachine.getOrDefault(machine.toHex(), "");
    }

    /** Whether the member is on, and cannot work with this machine until one of the two is upgraded. */
    public boolean runsOther(NodeId machine) {
        return others.get(machine) instanceof PeerConnection channel && channel.isOpen();
    }

    /** As {@link #note}, for the connection with a member that runs another version. */
    synchronized void noteOther(PeerConnection member) {
        note(member);
        others.put(member.id(), member);
    }

    /** It blocks if the version is news. */
    synchronized void note(PeerConnection member) {
        others.remove(member.id());
        String version = Bounds.abridge(member.software().replaceFirst("^shoal ", ""), MAX_CHARACTERS);
        if (!version.equals(byMachine.put(member.id().toHex(), version))) {
            try {
                folder.write(SwarmFolder.VERSIONS, JsonMapper.shared().writeValueAsBytes(new TreeMap<>(byMachine)));
            } catch (IOException full) {
                LOG.debug("the members' versions were not saved: {}", full.getMessage());
            }
        }
    }
}
