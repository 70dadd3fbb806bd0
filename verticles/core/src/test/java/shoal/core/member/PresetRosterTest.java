package shoal.core.member;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Right;
import shoal.codec.wire.SamplingValues.Setting;

/** A model's preset: what it does to a request, and how it reaches the standby. */
final class PresetRosterTest {
    private static final ModelPreset PRESET = new ModelPreset(
            List.of("butler:1b"),
            "Serve.",
            List.of(new ModelPreset.Message("user", "Tea?"), new ModelPreset.Message("assistant", "Yes.")),
            Map.of("temperature", 0.5, "seed", 7.0, "num_predict", 9.0, "mirostat", 1.0, "of_a_later_version", 1.0),
            List.of("User:"),
            "{{ messages }}");

    private static Roster roster(Map<String, ModelPreset> presets) {
        return roster(presets, Map.of());
    }

    private static Roster roster(Map<String, ModelPreset> presets, Map<String, String> settings) {
        return Roster.found(
                new Charter(
                        "home",
                        "shoal",
                        false,
                        List.of(),
                        List.of(),
                        List.of("a.gguf", "b.gguf"),
                        7,
                        presets,
                        settings),
                new Member(-1, new NodeId(Hash256.ZERO), "home", Right.COORDINATE, false, false, List.of()));
    }

    @Test
    void presetsFollowTheFieldsOfEarlierRosters() {
        TestKey owner = TestKey.create();
        Roster roster = roster(Map.of("b.gguf", PRESET));
        Signed signed = roster.sign(owner);
        assertEquals(roster, Roster.open(signed, NodeId.ofPublicKey(owner.publicKey())));
        byte[] older = Frame.copy(roster(Map.of()).sign(owner).content());
        assertArrayEquals(older, Arrays.copyOf(Frame.copy(signed.content()), older.length));
        assertEquals(PRESET, roster.charter().withAddresses(List.of()).presetOf("b.gguf"));
    }

    @Test
    void settingsFollowThePresetsAndNeedNone() {
        TestKey owner = TestKey.create();
        for (Map<String, ModelPreset> presets : List.of(Map.<String, ModelPreset>of(), Map.of("b.gguf", PRESET))) {
            Roster roster = roster(presets, Map.of("audit.percent", "100", "coordinator.groups", "\"never\""));
            Signed signed = roster.sign(owner);
            assertEquals(roster, Roster.open(signed, NodeId.ofPublicKey(owner.publicKey())));
            byte[] older = Frame.copy(roster(presets).sign(owner).content());
            assertArrayEquals(older, Arrays.copyOf(Frame.copy(signed.content()), older.length));
            assertEquals(roster.charter(), roster.charter().withAddresses(List.of()));
        }
    }

    @Test
    void aCutPresetIsRefused() {
        byte[] bytes = PRESET.toBytes();
        for (int length = 0; length < bytes.length; length++) {
            byte[] cut = Arrays.copyOf(bytes, length);
            assertThrows(MalformedException.class, () -> ModelPreset.parse(cut));
        }
    }

    @Test
    void parametersThatCannotBeAppliedHaveNoEffect() {
        assertEquals(Map.of(Setting.TEMP, 0.5f), PRESET.sampling().values());
        assertEquals(Map.of("seed", 7.0), PRESET.otherSampling());
        assertEquals(9, PRESET.maxTokens());
    }

    @Test
    void aConversationsOwnSystemPromptReplacesThePresets() {
        Map<String, String> hello = Map.of("role", "user", "content", "Hello.");
        assertEquals(List.of("Serve.", "Tea?", "Yes.", "Hello."), contents(List.of(hello)));
        assertEquals(
                List.of("Sing.", "Tea?", "Yes.", "Hello."),
                contents(List.of(Map.of("role", "developer", "content", "Sing."), hello)));
    }

    private static List<?> contents(List<?> conversation) {
        return PRESET.complete(conversation).stream()
                .map(message -> ((Map<?, ?>) message).get("content"))
                .toList();
    }
}
