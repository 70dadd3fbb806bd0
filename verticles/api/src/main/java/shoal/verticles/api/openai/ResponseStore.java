package shoal.verticles.api.openai;

import java.util.LinkedHashMap;
import org.jspecify.annotations.Nullable;
import shoal.verticles.api.http.ApiException;

/**
 * Keeps recent items and conversations of the Responses API in memory, because clients refer to them by id instead of sending them
 * again. The least recently used ones go first. Thread-safe.
 */
final class ResponseStore {
    static final long CAPACITY = 32 << 20;

    private final long capacity;
    private final LinkedHashMap<String, String> entries = new LinkedHashMap<>(16, 0.75f, true);
    private long size;

    /** @param capacity in characters of JSON */
    ResponseStore(long capacity) {
        this.capacity = capacity;
    }

    synchronized void put(String id, String json) {
        String before = entries.put(id, json);
        size += json.length() - (before == null ? 0 : before.length());
        while (size > capacity) {
            size -= entries.pollFirstEntry().getValue().length();
        }
    }

    synchronized @Nullable String find(String id) {
        return entries.get(id);
    }

    /** @throws ApiException with this code if it is not kept */
    synchronized String get(String id, String code) {
        String json = entries.get(id);
        if (json == null) {
            throw ApiException.of(
                    400,
                    code,
                    "'" + id
                            + "' is not kept here: the models' coordinators remember only their recent responses. Send the whole conversation as input, with store: false");
        }
        return json;
    }
}
