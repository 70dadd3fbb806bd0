package shoal.verticles.cli.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.settings.TemplateFile;

final class UpPresetsTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        small:1b                                       | small:1b
        hf.co/who/repo:Q4_K_M                          | hf.co/who/repo:Q4_K_M
        https://hf.co/who/repo?library=x:Q8_0          | https://hf.co/who/repo:Q8_0
        https://me:secret@example.org/x.gguf?key=1:2#3 | https://example.org/x.gguf
        magnet:?dn=m&xt=urn:btih:12&tr=http://t/secret | m.gguf magnet:?xt=urn:btih:12
        @/m.gguf                                       | ''
        @/tuned/                                       | tuned
        @/tuned:Q8_0                                   | tuned:Q8_0
        @/tuned/.                                      | ''
        """)
    void namesTellNeitherFoldersNorSecrets(String typed, String names) throws IOException {
        Files.createFile(directory.resolve("m.gguf"));
        Files.createDirectory(directory.resolve("tuned"));
        assertEquals(
                names,
                String.join(
                        " ",
                        UpPresets.names(
                                Environment.ofProcess(), typed.replaceFirst("^@", directory.toString()), "m.gguf")));
    }

    @Test
    void textsOfAPrivateSwarmStayInTheOwnersStore() throws IOException {
        ModelPreset preset = new ModelPreset(List.of("a"), "A secret.", List.of(), Map.of(), List.of(), "");
        var presets = new UpPresets();
        presets.put(Map.of("a.gguf", preset));
        assertEquals(Map.of("a.gguf", ModelPreset.named(List.of("a"))), presets.forMembers(true));
        assertEquals(Map.of("a.gguf", preset), presets.forMembers(false));
    }

    @Test
    void noTwoModelsShareAName() {
        var presets = new UpPresets();
        presets.put(Map.of("a.gguf", ModelPreset.named(List.of("x")), "b.gguf", ModelPreset.named(List.of("x"))));
        assertEquals(Map.of(), presets.all());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        ' '                                       | is empty
        {"chat_template": "{{ messages }}"}       | is JSON
        {{ if .System }}{{ .System }}{{ end }}    | Go templates
        chatml                                    | no Jinja tag
        {% for m in messages %}                   | endfor
        """)
    void aFileThatIsNoChatTemplateIsRefusedByName(String text, String cause) throws IOException {
        Path file = Files.writeString(directory.resolve("template"), text);
        String said = assertThrows(MalformedException.class, () -> TemplateFile.read(file))
                .getMessage();
        assertTrue(said.startsWith(file.toString()) && said.contains(cause), said);
    }
}
