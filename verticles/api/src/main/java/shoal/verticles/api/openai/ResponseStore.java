package shoal.verticles.api.openai;

import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.serving.Users;
import shoal.verticles.api.http.ApiException;

/**
 * Keeps recent items and conversations of the Responses API in memory, because clients refer to them by id instead of sending them
 * again. The least recently used ones go first. Thread-safe.
 */
final class ResponseStore {
    static final long CAPACITY = 32 << 20;

    private final long capacity;

    /** By scope and id. */
    private final LinkedHashMap<List<String>, String> entries = new LinkedHashMap<>(16, 0.75f, true);

    private long size;

    /** @param capacity in characters of JSON */
    ResponseStore(long capacity) {
        this.capacity = capacity;
    }

    /** What one user sees of it. Another's id is an unknown one. */
    View of(String user) {
        return new View(user);
    }

    private synchronized void put(List<String> key, String json) {
        String before = entries.put(key, json);
        size += json.length() - (before == null ? 0 : before.length());
        while (size > capacity) {
            size -= entries.pollFirstEntry().getValue().length();
        }
    }

    private synchronized @Nullable String find(List<String> key) {
        return entries.get(key);
    }

    final class View {
        final String user;

        private View(String user) {
            this.user = user;
        }

        void put(String id, String json) {
            ResponseStore.this.put(List.of(Users.scope(user), id), json);
        }

        @Nullable String find(String id) {
            return ResponseStore.this.find(List.of(Users.scope(user), id));
        }

        /** @throws ApiException with this code if it is not kept */
        String get(String id, String code) {
            String json = find(id);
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
}
