package shoal.verticles.api.openai;

import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;

/**
 * Keeps recent items and conversations of the Responses API in memory, because clients refer to them by id instead of sending them
 * again. When it is full, the user who holds most loses the least recently used. Thread-safe.
 */
final class ResponseStore {
    static final long CAPACITY = 32 << 20;

    private final long capacity;

    /** By scope. */
    private final Map<String, Shelf> shelves = new HashMap<>();

    private long size;

    private static final class Shelf {
        final LinkedHashMap<String, String> entries = new LinkedHashMap<>(16, 0.75f, true);
        long size;
    }

    /** @param capacity in characters of JSON */
    ResponseStore(long capacity) {
        this.capacity = capacity;
    }

    /** What one user sees of it. Another's id is an unknown one. */
    View of(String user) {
        return new View(user);
    }

    private synchronized void put(String scope, String id, String json) {
        Shelf own = shelves.computeIfAbsent(scope, _ -> new Shelf());
        grow(
                own,
                json.length()
                        - Objects.requireNonNullElse(own.entries.put(id, json), "")
                                .length());
        while (size > capacity) {
            Shelf fullest = Collections.max(shelves.values(), Comparator.comparingLong(shelf -> shelf.size));
            grow(fullest, -fullest.entries.pollFirstEntry().getValue().length());
        }
        shelves.values().removeIf(shelf -> shelf.entries.isEmpty());
    }

    private void grow(Shelf shelf, long characters) {
        shelf.size += characters;
        size += characters;
    }

    private synchronized @Nullable String find(String scope, String id) {
        return shelves.get(scope) instanceof Shelf shelf ? shelf.entries.get(id) : null;
    }

    final class View {
        final String user;

        private View(String user) {
            this.user = user;
        }

        void put(String id, String json) {
            ResponseStore.this.put(Users.scope(user), id, json);
        }

        @Nullable String find(String id) {
            return ResponseStore.this.find(Users.scope(user), id);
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
