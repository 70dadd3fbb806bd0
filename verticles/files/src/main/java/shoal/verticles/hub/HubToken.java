package shoal.verticles.hub;

import java.io.IOException;
import java.net.URI;
import java.util.Map;
import shoal.codec.base.WebAddress;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;

/** The user's access token for URLs on the hub. It is read only when a request goes there. */
public final class HubToken implements BearerTokens {
    private final HubSettings settings;

    public HubToken(Map<String, String> variables) {
        settings = new HubSettings(variables);
    }

    @Override
    public String tokenFor(URI address) throws IOException {
        boolean isHub = WebAddress.tryParse(settings.endpoint())
                .filter(hub -> HttpDownloadClient.isSameOrigin(hub, address))
                .isPresent();
        return isHub ? settings.token() : "";
    }
}
