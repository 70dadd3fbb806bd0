package shoal.verticles.api.embeddings;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;
import shoal.engine.model.Pooling;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates {@code POST /v1/rerank}, in the form that Cohere, Jina and llama.cpp share. */
final class Reranking {
    private Reranking() {}

    static EmbeddingCall read(ObjectNode body, String model) {
        String query = RequestFields.text(body, "", "query");
        List<String> documents = documents(body);
        int top = RequestFields.whole(body, "top_n", documents.size(), 0, Integer.MAX_VALUE);
        boolean returnDocuments = RequestFields.flag(body, "return_documents");
        List<JobMessage.Prompt> inputs = documents.stream()
                .<JobMessage.Prompt>map(JobMessage.Prompt.Text::new)
                .toList();
        var request = EmbeddingFields.request(body, query, inputs, false, 0);
        return new EmbeddingCall("query and documents", request, result -> {
            List<Float> scores = result.vectors().stream().map(Pooling::score).toList();
            ObjectNode json = EmbeddingFields.listWithUsage(model, result);
            ArrayNode results = json.putArray("results");
            for (int index : best(scores, top)) {
                ObjectNode entry = results.addObject().put("index", index).put("relevance_score", scores.get(index));
                if (returnDocuments) {
                    entry.putObject("document").put("text", documents.get(index));
                }
            }
            return json;
        });
    }

    private static List<Integer> best(List<Float> scores, int count) {
        return IntStream.range(0, scores.size())
                .boxed()
                .sorted(Comparator.comparing(scores::get, Comparator.reverseOrder()))
                .limit(count)
                .toList();
    }

    private static List<String> documents(ObjectNode body) {
        if (!RequestFields.isGiven(body.path("documents"))) {
            throw ApiException.wrong("documents", "documents is missing, it must be a list of texts");
        }
        List<String> texts = new ArrayList<>();
        for (JsonNode document : EmbeddingFields.boundedList(body, "documents")) {
            JsonNode text = document.isObject() ? document.path("text") : document;
            if (!text.isString()) {
                String name = "documents[" + texts.size() + "]";
                throw ApiException.wrong(
                        name,
                        name + " is " + RequestFields.kind(document)
                                + ", it must be a text or an object with the field text");
            }
            texts.add(text.asString());
        }
        return texts;
    }
}
