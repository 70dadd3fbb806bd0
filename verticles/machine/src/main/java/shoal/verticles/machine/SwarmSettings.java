package shoal.verticles.machine;

import java.util.Map;
import java.util.function.Supplier;
import shoal.core.member.Charter;
import shoal.verticles.config.Profile;
import shoal.verticles.machine.settings.SettingScope;

/** The coordinators' settings as the roster has them now, also where no coordinator runs. They are read anew only after a change. One thread. */
final class SwarmSettings implements Supplier<Profile.Coordinator> {
    private final Supplier<Charter> charter;
    private final Profile own;
    private Map<String, String> applied = Map.of();
    private Profile.Coordinator settings;

    SwarmSettings(Supplier<Charter> charter, Profile own) {
        this.charter = charter;
        this.own = own;
        settings = own.coordinator();
    }

    @Override
    public Profile.Coordinator get() {
        Charter now = charter.get();
        if (!now.settings().equals(applied)) {
            applied = now.settings();
            settings = SettingScope.apply(now, own).coordinator();
        }
        return settings;
    }
}
