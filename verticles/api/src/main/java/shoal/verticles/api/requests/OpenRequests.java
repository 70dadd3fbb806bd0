package shoal.verticles.api.requests;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * The requests of this machine's clients, and the jobs of machines that are too old to list their own. The client's machine keeps the
 * list because it alone knows a request before its model is loaded, and could start it again at another coordinator. One event loop.
 */
public final class OpenRequests {
    /** Ids are typed from a screen, so no two of these look alike. Without vowels they spell no word. */
    private static final String ID_LETTERS = "23456789bcdfghjkmnpqrstvwxz";

    private static final int ID_LENGTH = 6;

    private final Map<String, OpenRequest> open = new LinkedHashMap<>();

    /** The caller must give it a response or a job, whose end closes it. @param origin null for a client of this machine */
    public OpenRequest open(String user, String file, @Nullable NodeId origin) {
        String id = unusedId();
        var request = new OpenRequest(id, user, file, origin, () -> open.remove(id));
        open.put(id, request);
        return request;
    }

    private String unusedId() {
        var id = new StringBuilder();
        while (id.length() < ID_LENGTH) {
            id.append(ID_LETTERS.charAt(ThreadLocalRandom.current().nextInt(ID_LETTERS.length())));
        }
        return open.containsKey(id.toString()) ? unusedId() : id.toString();
    }

    /** The oldest comes first. */
    List<OpenRequest> all() {
        return List.copyOf(open.values());
    }

    boolean has(OpenRequest request) {
        return open.containsKey(request.id);
    }
}
