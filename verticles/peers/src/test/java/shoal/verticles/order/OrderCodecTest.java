package shoal.verticles.order;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.MembershipFrame;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.NullNode;

/** The texts are in the form that Shoal 0.4 sends. */
class OrderCodecTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            {"order":"status"} | {"swarm":"home","private":true,"machine":"a","members":[{"name":"a","id":"01","administrator":true,"version":"0.4.0","must_upgrade":false,"role":"owner","online":true,"way":"direct","why":"near"}],"idle":false,"models":[{"model":"m","gain":1.5,"reason":null}],"page":"http://a","lan_page":null,"secure_page":null,"page_trouble":null}
            {"order":"members"} | {"swarm":"home","private":false,"machine":"a","members":[{"name":"b","id":"02","administrator":false,"version":"","must_upgrade":true,"role":"ask","online":false}],"may_invite":true}
            {"order":"page"} | {"page":"http://a","own_page":"http://a#b","key_file":null}
            {"order":"started"} | {}
            {"order":"capacities","types":["Q4_K"]} | {"machines":[{"host":"h","memory_bytes":8,"gpu_bytes":0,"gpu_speedup":1.0,"cores":2,"threads":1,"speeds":{"Q4_K":5},"round_trip_nanos":7,"name":"a"}],"absent":["b"]}
            {"order":"header","model":"m"} | {"path":""}
            {"order":"invite","right":"ASK","seconds":60,"uses":1,"may_coordinate":false} | {"code":"sh1-a","id":"01","may_coordinate":false}
            {"order":"withdraw","tickets":["01"]} | {}
            {"order":"remove","member":"b"} | {"name":"b"}
            {"order":"appoint","member":"b"} | {"name":"b"}
            {"order":"dismiss","member":"b"} | {"name":"b"}
            {"order":"leave"} | {"owner_told":true}
            {"order":"people"} | {"people":[{"name":"Ann","may_manage":false,"daily_tokens":0,"tokens_today":1,"tokens_this_week":2,"last_seen":null,"open_links":1,"devices":[{"name":"phone","last_seen":9}]}]}
            {"order":"add-person","name":"Ann","key":false,"device":null,"may_manage":null,"daily_tokens":5} | {"name":"Ann","may_manage":false,"daily_tokens":5,"link":"l","page":"p","secure_page":null,"fingerprint":null,"local_only":true,"trouble":"t"}
            {"order":"set-person","name":"Ann","may_manage":true,"daily_tokens":null} | {"name":"Ann","may_manage":true,"daily_tokens":0}
            {"order":"remove-person","name":"Ann","device":"phone"} | {"name":"Ann"}
            {"order":"configure","key":"compute.contextLength","value":512} | {}
            {"order":"setting","key":"api.keyFile","value":null} | {"holds":false}
            {"order":"variables"} | {"HF_HOME":"/h","https_proxy":"p"}
            """)
    void aUsersOrderAndItsReplyKeepTheirBytes(String question, String answer) {
        Order<?> order = OrderCodec.readOrder(new MembershipFrame.Order(question));
        assertEquals(question, OrderCodec.frame(order).json());
        assertEquals(
                answer,
                OrderCodec.frame(OrderCodec.readReply(order, new MembershipFrame.Order(answer)))
                        .json());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            {"order":"leave"} | {}
            {"order":"standing"} | {}
            {"order":"capacity","types":[]} | {"host":"h","memory_bytes":8,"gpu_bytes":0,"gpu_speedup":1.0,"cores":2,"threads":1,"speeds":{}}
            {"order":"redeem-link","ticket":"t","device":"d","people":"p"} | {"key":"k","name":"Ann","people":"q"}
            {"order":"entrance","address":"","port":0,"number":0,"secure_port":0,"named":"","wish":"w"} | {"order":"entrance","address":"10.0.0.1","port":80,"number":1,"secure_port":443,"named":"","signs":{"generation":1,"made":2,"fingerprint":"f"},"granted":"g"}
            """)
    void aMembersOrderAndItsReplyKeepTheirBytes(String question, String answer) {
        MemberOrder<?> order = OrderCodec.readMemberOrder(new MembershipFrame.Order(question));
        assertEquals(question, OrderCodec.frame(order).json());
        assertEquals(
                answer,
                OrderCodec.frame(OrderCodec.readReply(order, new MembershipFrame.Order(answer)))
                        .json());
    }

    @Test
    void theOrderOfKeysAndUnknownKeysDoNotMatter() {
        var frame = new MembershipFrame.Order("{ \"types\": [\"F16\", null], \"later\": 1, \"order\": \"capacity\" }");
        assertEquals(new MemberOrder.Capacity(List.of("F16")), OrderCodec.readMemberOrder(frame));
        assertNull(OrderCodec.readOrder(frame));
    }

    @Test
    void whatAReplyLeavesOutIsEmpty() {
        var member = new Reply.Member("a", "", false, "", false, "", null, null, null);
        assertEquals(
                new Reply.Status(
                        new Reply.Roster("", false, "", List.of(member)),
                        false,
                        List.of(),
                        new Reply.Pages(null, null, null, null, null),
                        List.of(),
                        List.of()),
                OrderCodec.readReply(
                        new Order.Status(), new MembershipFrame.Order("{\"members\":[{\"name\":\"a\"}]}")));
    }

    @Test
    void aModelsStatusKeepsItsReleasedJson() {
        String released = """
                {"model":"a.gguf","ready":true,"reason":null,"remedy":"","waits_for_nodes":false,"generations":1,
                "nodes":[{"id":"ab","pid":7,"role":"node","layers":[[0,29]],"epoch":1,"state":"serving","kernels":"native",
                "name":"desk","differs":null,"memory_bytes":9,"used_bytes":2,"tokens_per_second_alone":1.5,"on_battery":false,
                "in_use":true,"stages":[[0,29]],"ways":[{"to":"cd","way":"direct","why":""}]}],
                "groups":[{"layers":[0,29],"token_ms":2.5,"exchange_ms":0.5,"exchanges":4,"gain":1.5,
                "members":[{"node":"ab","state":"leading","share":0.5,"tokens":3,"trouble":""}]}],
                "audits":{"percent":5,"checkpoints":2,"confirmed":1,"redone":1,
                "liars":[{"id":"cd","charge":"lied","time":"now","judge":"ab","evidence":"file","verdict":{"shoal":"verdict 1"}}],
                "dissolved":0,"excluded":["cd"]},"prompts":[{"read":1,"tokens":2,"text":"half"}],
                "coordinator":{"id":"ab","name":"desk"}}""".replace("\n", "");
        ModelStatus status =
                OrderCodec.read(ModelStatus.class, JsonMapper.shared().readTree(released));
        assertEquals(released, OrderCodec.json(status).toString());
    }

    @Test
    void theLoadsOfModelsAreWrittenAsReleased() {
        String released = """
                [{"name":"a","state":"loaded","reason":"","size":5,"requests":1,"expires_in":null,"machines":["desk"],"replicas":[]},
                {"name":"b","state":"waiting","reason":"why","size":5,"requests":0,"expires_in":7,
                "wait":{"kind":"machine_off","text":"why","model":"b","count":-1,"detail":"","alternative":"a","names":["attic"]},
                "machines":[],"replicas":[],"loaded_as":"c"}]""".replace("\n", "");
        List<ModelLoad> loads = ModelLoad.read(JsonMapper.shared().readTree("{\"models\":" + released + "}"));
        assertEquals(released, OrderCodec.json(loads).toString());
        assertEquals(
                List.of(List.of(), List.of("attic")),
                loads.stream().map(ModelLoad::neededMachines).toList());
    }

    @Test
    void aSettingCanBeUnset() {
        var frame = new MembershipFrame.Order("{\"order\":\"setting\",\"key\":\"k\",\"value\":null}");
        assertEquals(new Order.Setting("k", NullNode.getInstance()), OrderCodec.readOrder(frame));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "null", "[]", "{\"cores\":", "{\"cores\":[]}"})
    void aDamagedReplyIsMalformed(String text) {
        assertThrows(
                MalformedException.class,
                () -> OrderCodec.readReply(new MemberOrder.Capacity(List.of()), new MembershipFrame.Order(text)));
    }
}
