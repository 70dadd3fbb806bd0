package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.wire.Role;
import shoal.core.serving.Users;
import shoal.verticles.TinyModels;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.AsUser;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Images through each API of a swarm in this process. Bodies are written with single quotes. */
@Timeout(180)
final class ImageRoutesTest {
    private static final String QUESTION = "'What is in the picture?'";

    private static HttpClient http;
    private static HttpServer web;
    private static LocalSwarm swarm;
    private static URI base;
    private static Machine coordinator;
    private static JsonNode reference;

    @BeforeAll
    static void start(@TempDir Path directory) throws Exception {
        Path seeds = directory.resolve("seeds");
        reference = TinyModels.writeSeeing(0, seeds.resolve("seeing.gguf"));
        http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        web = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0, "/", exchange -> {
            exchange.getResponseHeaders().add("Location", origin("localhost"));
            exchange.sendResponseHeaders(exchange.getRequestURI().getPath().equals("/moved") ? 302 : 200, 0);
            Files.copy(TinyModels.ofImages("square.png"), exchange.getResponseBody());
            exchange.close();
        });
        web.start();
        swarm = new LocalSwarm(Environment.ofProcess(), directory, "test");
        Consumer<ProfileReader> apart = reader -> Stream.of(
                        "cluster.name=pictures",
                        "cluster.port=16301",
                        "quic.port=0",
                        "api.port=0",
                        "compute.device=cpu",
                        "compute.threads=1",
                        "api.pictureOrigins=[\"" + origin("127.0.0.1") + "\"]")
                .forEach(reader::set);
        swarm.start(Role.RENDEZVOUS, "rendezvous", apart.andThen(reader -> reader.set("store.seedDirectory=" + seeds)));
        swarm.start(Role.NODE, "node", apart);
        coordinator = swarm.start(Role.COORDINATOR, "coordinator", apart);
        swarm.awaitServing(coordinator);
        base = URI.create(coordinator.api());
    }

    @AfterAll
    static void stop() {
        if (swarm != null) {
            http.shutdownNow();
            web.stop(0);
            swarm.close();
        }
    }

    private static String origin(String host) {
        return "http://" + host + ":" + web.getAddress().getPort();
    }

    private static JsonNode ask(String path, String fields) throws Exception {
        String body = ("{'model':'seeing','stream':false," + fields + "}").replace('\'', '"');
        return JsonMapper.shared()
                .readTree(http.send(
                                HttpRequest.newBuilder(base.resolve(path))
                                        .header("Content-Type", "application/json")
                                        .POST(HttpRequest.BodyPublishers.ofString(body))
                                        .build(),
                                HttpResponse.BodyHandlers.ofString())
                        .body());
    }

    private static String message(String image) {
        return "'temperature':0,'max_tokens':24,'messages':[{'role':'user','content':[" + image
                + ",{'type':'text','text':" + QUESTION + "}]}]";
    }

    private static JsonNode chat(String url) throws Exception {
        return ask("/v1/chat/completions", message("{'type':'image_url','image_url':{'url':'" + url + "'}}"));
    }

    private static void assertAnswers(JsonNode reply, String place) {
        assertEquals(
                reference.at("/prompts/0/exact/text").asString(),
                reply.at(place).asString(""),
                reply::toString);
    }

    @Test
    void everyApiGivesTheAnswerOfLlamaCpp() throws Exception {
        String data = TinyModels.base64("square.png");
        assertAnswers(chat("data:image/png;base64," + data), "/choices/0/message/content");
        assertAnswers(
                ask("/v1/messages", message("{'type':'image','source':{'type':'base64','data':'" + data + "'}}")),
                "/content/0/text");
        assertAnswers(
                ask(
                        "/api/chat",
                        "'options':{'temperature':0,'num_predict':24},'messages':[{'role':'user','content':" + QUESTION
                                + ",'images':['" + data + "']}]"),
                "/message/content");
        assertAnswers(
                ask(
                        "/v1/responses",
                        "'temperature':0,'max_output_tokens':24,'input':[{'role':'user','content':["
                                + "{'type':'input_image','image_url':'data:image/png;base64," + data
                                + "'},{'type':'input_text','text':" + QUESTION + "}]}]"),
                "/output/0/content/0/text");
        assertTrue(ask("/api/show", "'verbose':false")
                .path("capabilities")
                .toString()
                .contains("vision"));
    }

    @Test
    void thePrefixCacheTellsImagesOfOneSizeApart() throws Exception {
        String cached = "/usage/prompt_tokens_details/cached_tokens";
        chat(TinyModels.base64("square.png"));
        assertEquals(96, chat(TinyModels.base64("square.png")).at(cached).asInt());
        assertEquals(
                32, chat(TinyModels.base64("square-qwen3vl.png")).at(cached).asInt());
    }

    @Test
    void onlyAllowedOriginsAreFetchedAlsoAfterARedirect() throws Exception {
        assertAnswers(chat(origin("127.0.0.1") + "/a.png"), "/choices/0/message/content");
        assertRefused(origin("localhost"), "api.pictureOrigins");
        assertRefused(origin("127.0.0.1") + "/moved", "api.pictureOrigins");
    }

    @Test
    void badImagesAreRefusedWithTheRemedy() throws Exception {
        assertRefused(TinyModels.base64("square.png").substring(0, 400), "save it again");
        assertRefused(TinyModels.ofImages("square.png").toUri().toString(), "send data:");
    }

    @Test
    void aDamagedImageBlocksOnlyItsOwnMessage() throws Exception {
        String damaged = TinyModels.base64("square.png").substring(0, 404);
        assertRefused(damaged, "save it again");
        JsonNode later = ask(
                "/api/chat",
                "'max_tokens':1,'messages':[{'role':'user','images':['" + damaged
                        + "']},{'role':'user','content':'a'}]");
        assertEquals("unreadable", later.at("/warnings/0/code").asString(""), later::toString);
        String toAnother = new AsUser(coordinator.running(), Users.PERSON + "ann")
                .ask(
                        "/api/chat",
                        "{'stream':false,'messages':[{'role':'user','images':['" + damaged
                                + "']},{'role':'user','content':'a'}]}");
        assertFalse(toAnother.contains("unreadable"), "a person learns that somebody has sent it");
    }

    private static void assertRefused(String url, String remedy) throws Exception {
        JsonNode error = chat(url).path("error");
        assertEquals(400, error.path("status").asInt(0), error::toString);
        assertTrue(error.path("message").asString().matches("picture 1: .*" + remedy + ".*"), error::toString);
    }
}
