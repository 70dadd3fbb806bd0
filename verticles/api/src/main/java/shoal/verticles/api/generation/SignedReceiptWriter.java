package shoal.verticles.api.generation;

import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.RawValue;

/** Puts an answer's receipts into its last event, or into the whole answer: {@code receipt} for one choice, else {@code receipts}. */
final class SignedReceiptWriter {
    private final TreeMap<Integer, String> byChoice = new TreeMap<>();
    private final Consumer<ObjectNode> stream;
    private boolean isEnding;
    private @Nullable ObjectNode held;

    SignedReceiptWriter(Consumer<ObjectNode> stream) {
        this.stream = stream;
    }

    /** @param json null if the choice has none @param isLast whether all other choices have ended */
    void ended(int choice, @Nullable String json, boolean isLast) {
        if (json != null) {
            byChoice.put(choice, json);
            isEnding = isLast;
        }
    }

    /** At the end each event waits for the next, since only {@link #finish} shows which one was the last. */
    void send(ObjectNode event) {
        if (held != null) {
            stream.accept(held);
        }
        if (isEnding) {
            held = event.deepCopy();
        } else {
            stream.accept(event);
        }
    }

    ObjectNode finish(ObjectNode whole) {
        if (held != null) {
            stream.accept(addTo(held));
        }
        return addTo(whole);
    }

    private ObjectNode addTo(ObjectNode json) {
        if (byChoice.size() == 1) {
            json.putRawValue("receipt", new RawValue(byChoice.firstEntry().getValue()));
        } else {
            byChoice.values().forEach(each -> json.withArrayProperty("receipts").addRawValue(new RawValue(each)));
        }
        return json;
    }
}
