package shoal.verticles.machine.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import shoal.core.member.Charter;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;

class SettingScopeTest {
    @Test
    void aMemberTakesOnlyTheSwarmsKeysThatItKnows() {
        var signed = Map.of(
                "audit.percent",
                "100",
                "coordinator.groups",
                "\"of a later version\"",
                "audit.later",
                "1",
                "api.host",
                "\"0.0.0.0\"",
                "audit.tokens",
                "{");
        Profile profile = SettingScope.apply(
                new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0, Map.of(), signed),
                new ProfileReader().set("audit.hold=true").read());
        assertEquals(
                new ProfileReader()
                        .set("audit.hold=true")
                        .set("audit.percent=100")
                        .read(),
                profile);
    }

    @Test
    void theOwnerSignsWhatItHasSetForTheSwarm() {
        ProfileReader owners = new ProfileReader()
                .set("compute.threads=3")
                .set("coordinator.spares=true")
                .set("compute.contextLength=512");
        assertEquals(
                Map.of("coordinator.spares", "true", "compute.contextLength", "512"), SettingScope.forCharter(owners));
    }
}
