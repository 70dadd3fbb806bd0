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
import shoal.codec.wire.Feature;
import shoal.verticles.peer.PeerConnection;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** The release that each member ran when this machine last met it. Reading never blocks, and any thread may. */
public final class MemberVersions {
    private static final Logger LOG = LoggerFactory.getLogger(MemberVersions.class);

    /** These call themselves 0.1.0, so they are known by what they can do. */
    private static final String SECOND = "0.2";

    private static final String THIRD = "0.3";
    private static final int MAX_CHARACTERS = 20;

    private final SwarmFolder folder;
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

    /** Empty if it has not been met since this machine was upgraded. */
    public String of(NodeId machine) {
        return byMachine.getOrDefault(machine.toHex(), "");
    }

    /** False for a member that has not been met. */
    public boolean has(NodeId machine, Capability capability) {
        return !of(machine).isEmpty() && !lacks(machine, capability);
    }

    /** False for a member that has not been met. */
    public boolean lacks(NodeId machine, Capability capability) {
        return capability.isLackedBy(of(machine));
    }

    /** It blocks if the version is news. */
    synchronized void note(PeerConnection member) {
        String version = member.has(Feature.ADMINISTRATORS)
                ? Bounds.abridge(member.software().replaceFirst("^shoal ", ""), MAX_CHARACTERS)
                : member.has(Feature.TAKEOVER) ? THIRD : SECOND;
        if (!version.equals(byMachine.put(member.id().toHex(), version))) {
            try {
                folder.write(SwarmFolder.VERSIONS, JsonMapper.shared().writeValueAsBytes(new TreeMap<>(byMachine)));
            } catch (IOException full) {
                LOG.debug("the members' versions were not saved: {}", full.getMessage());
            }
        }
    }
}
