package shoal.verticles.api.ollama;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import shoal.codec.text.ChatTemplate;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.FieldSupportTable;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

final class ModelfileTest {
    private static final List<Map<String, String>> CHAT = List.of(
            Map.of("role", "system", "content", "S"),
            Map.of("role", "user", "content", "a"),
            Map.of("role", "assistant", "content", "b"),
            Map.of("role", "user", "content", "c"));

    private final List<String> notes = new ArrayList<>();

    private ModelPreset read(String json, ModelPreset from) {
        var body = (ObjectNode) JsonMapper.shared().readTree(json.replace('\'', '"'));
        FieldSupportTable.of("/api/create").apply(body); // It removes the fields that the table calls ignored.
        return Modelfile.read(body, notes::add).apply(from);
    }

    private String prompt(String template) {
        ModelPreset preset = Modelfile.read(JsonResponses.object().put("template", template), notes::add)
                .apply(ModelPreset.NONE);
        return ChatTemplate.of(preset.chatTemplate()).render(CHAT, null, true, Map.of("bos_token", ""));
    }

    @Test
    void aGoTemplateOfOneTurnIsRepeatedAndEndsAtTheLastResponse() {
        assertEquals(
                "[S]\nU'a\\ A:b;\nU'c\\ A:",
                prompt("{{ if .System }}[{{ .System }}]\n{{ end }}U'{{ .Prompt }}\\ A:{{ .Response }};\n"));
        assertEquals("abc", prompt("{{.Prompt}}"));
    }

    @Test
    void aGoTemplateMayLoopOverTheMessages() {
        assertEquals(
                "!{a}assistant b{c}>",
                prompt(
                        "{{- range .Messages }}\n{{- if eq .Role \"user\" }}{ {{- .Content -}} }{{ else if ne .Role \"system\" }}{{ .Role }} {{ .Content }}{{ else }}!{{ end }}\n{{- end }}>"));
    }

    @Test
    void whatCannotBeTranslatedIsRefused() {
        for (String template : List.of(
                "{{ range $i, $_ := .Messages }}{{ end }}", "{{ if .System }}", "{{ .Prompt", "{% if %}", "plain")) {
            assertEquals(
                    400,
                    assertThrows(ApiException.class, () -> prompt(template), template)
                            .status());
        }
    }

    @Test
    void whatIsLeftOutIsInherited() {
        ModelPreset first =
                read("{'system':'S','parameters':{'num_ctx':64,'top_k':3,'stop':'x','num_gpu':1}}", ModelPreset.NONE);
        assertEquals(
                new ModelPreset(List.of(), "S", List.of(), Map.of("num_ctx", 64.0, "top_k", 5.0), List.of("x"), ""),
                read("{'system':null,'parameters':{'top_k':5}}", first));
        assertEquals(List.of("these parameters have no effect here: num_gpu"), notes);
        assertThrows(ApiException.class, () -> read("{'parameters':{'top_p':7}}", first));
    }

    @Test
    void thePlaceholderBesideARendererLeavesTheChatFormat() {
        assertEquals(ModelPreset.NONE, read("{'template':'{{ .Prompt }}','renderer':'qwen3-coder'}", ModelPreset.NONE));
        read("{'template':'{{ .Prompt }}'}", ModelPreset.NONE);
        assertEquals(2, notes.size(), "each is told: " + notes);
    }
}
