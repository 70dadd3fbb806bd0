package shoal.verticles.machine.settings;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.core.member.Charter;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** Whose a profile key is, on a machine that runs {@code up} or {@code join}. */
public enum SettingScope {
    /** It stays with the machine. */
    MACHINE,
    /** An administrator signs it, and it holds under every coordinator. */
    SWARM,
    /** It follows from the store, the roster and the models. */
    DERIVED;

    private static final Logger LOG = LoggerFactory.getLogger(SettingScope.class);

    /** None names a file or an address, so an owner cannot reach into a member's machine by them. */
    private static final Set<String> OF_SWARM = Set.of(
            "audit.percent",
            "audit.tokens",
            "audit.hold",
            "audit.byCoordinator",
            "audit.publish",
            "compute.contextLength",
            "coordinator.nodes",
            "coordinator.activations",
            "coordinator.sequences",
            "coordinator.queue",
            "coordinator.placedFor",
            "coordinator.placeBy",
            "coordinator.groups",
            "coordinator.spares",
            "coordinator.replicas",
            "coordinator.drafting",
            "coordinator.pictureTokens",
            "gatekeeper.rules");

    private static final Set<String> DERIVED_KEYS = Set.of(
            "$schema",
            "role",
            "bootstrap",
            "api.enabled",
            "cluster.name",
            "store.directory",
            "store.shardsDirectory",
            "store.seedDirectory",
            "shard.id",
            "shard.total",
            "coordinator.model",
            "coordinator.standby",
            "coordinator.mmproj",
            "coordinator.privateNodes",
            "coordinator.chatTemplate",
            "log.level");

    public static SettingScope of(String key) {
        return OF_SWARM.contains(key) ? SWARM : DERIVED_KEYS.contains(key) ? DERIVED : MACHINE;
    }

    /** The swarm's keys among those that the owner has set, as a {@link Charter} has them. */
    static Map<String, String> forCharter(ProfileReader owners) {
        return OF_SWARM.stream()
                .filter(owners::isSet)
                .collect(Collectors.toMap(key -> key, key -> owners.value(key).toString()));
    }

    /** The profile with a charter's keys. A newer Shoal may have signed it, so what this one does not know is passed over. */
    public static Profile apply(Charter charter, Profile own) {
        Profile profile = own;
        for (Map.Entry<String, String> each : charter.settings().entrySet()) {
            if (isUsable(each.getKey(), each.getValue())) {
                profile = profile.withSetting(each.getKey(), JsonMapper.shared().readTree(each.getValue()));
            } else {
                LOG.warn(
                        "the swarm's setting {} does not hold while this machine coordinates. Update Shoal here.",
                        each.getKey());
            }
        }
        return profile;
    }

    /** Those of a charter's keys that this version can apply. */
    public static Map<String, String> usable(Charter charter) {
        var usable = new HashMap<>(charter.settings());
        usable.entrySet().removeIf(each -> !isUsable(each.getKey(), each.getValue()));
        return usable;
    }

    private static boolean isUsable(String key, String json) {
        try {
            new ProfileReader()
                    .option("the roster", key, JsonMapper.shared().readTree(json))
                    .read();
            return of(key) == SWARM;
        } catch (JacksonException | ProfileException unknown) {
            return false;
        }
    }
}
