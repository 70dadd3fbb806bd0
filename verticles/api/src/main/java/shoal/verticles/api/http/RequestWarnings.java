package shoal.verticles.api.http;

import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ObjectNode;

/**
 * The warnings of one request: what it asked for and did not get. It goes into the reply's body, because headers are lost when a
 * request is forwarded. Most clients do not show it, so the log tells each ignored field once. One thread at a time.
 */
public final class RequestWarnings {
    private static final Logger LOG = LoggerFactory.getLogger(RequestWarnings.class);
    private static final int MAX_TOLD = 32;
    private static final int MAX_LOGGED = 256;
    private static final Set<String> LOGGED = ConcurrentHashMap.newKeySet();

    private final Set<JobMessage.Warning> all = new LinkedHashSet<>();

    /** @param remark may be empty */
    public void ignored(String subject, String remark) {
        String message = subject + " has no effect here" + (remark.isEmpty() ? "" : ": " + remark);
        add(JobMessage.Warning.ignored(message));
        if (LOGGED.size() < MAX_LOGGED && LOGGED.add(message)) {
            LOG.info("in a client's request, {}", message);
        }
    }

    /** Each code has its own bound, so that many unknown fields cannot hide a truncation. */
    public void add(JobMessage.Warning warning) {
        if (all.stream().filter(each -> each.code().equals(warning.code())).count() < MAX_TOLD) {
            all.add(warning);
        }
    }

    public ObjectNode addTo(ObjectNode reply) {
        if (!all.isEmpty()) {
            var list = reply.putArray("warnings");
            for (JobMessage.Warning each : all) {
                ObjectNode entry = list.addObject().put("code", each.code()).put("message", each.message());
                if (each.keptMessages() > 0) {
                    entry.put("kept_messages", each.keptMessages());
                }
            }
        }
        return reply;
    }
}
