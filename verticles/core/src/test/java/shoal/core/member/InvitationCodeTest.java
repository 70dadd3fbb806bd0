package shoal.core.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;

final class InvitationCodeTest {
    private static final InvitationCode CODE = new InvitationCode(
            ByteBuffer.wrap(HexFormat.of().parseHex("00112233445566778899")),
            ByteBuffer.wrap(HexFormat.of().parseHex("a0a1a2a3a4a5a6a7a8a9")),
            List.of(new Endpoint("192.168.1.10", 51820)),
            List.of());

    @Test
    void readsTheExampleOfItsPage() throws IOException {
        String page = Files.readString(Path.of(System.getProperty("shoal.repository"), "docs/internals/FORMATS.md"));
        assertTrue(page.contains(CODE.text()), CODE.text());
    }

    @Test
    void everyKindOfAddressComesBack() {
        var random = new SplittableRandom(36);
        List<String> hosts = List.of(
                "0.0.0.0",
                "255.255.255.255",
                "10.0.0.1",
                "1.2.3",
                "1.2.3.4.",
                "01.2.3.4",
                "256.1.1.1",
                "fd77::1",
                "relay.example.org");
        Supplier<List<Endpoint>> some = () -> Stream.generate(() -> new Endpoint(
                        hosts.get(random.nextInt(hosts.size())), random.nextBoolean() ? 51820 : random.nextInt(65_536)))
                .limit(random.nextInt(4))
                .toList();
        for (int i = 0; i < 500; i++) {
            byte[] ticket = new byte[InvitationCode.TICKET_BYTES];
            random.nextBytes(ticket);
            var code = new InvitationCode(CODE.owner(), ByteBuffer.wrap(ticket), some.get(), some.get());
            assertEquals(code, InvitationCode.parse(code.text()), code.text());
        }
    }

    @Test
    void takesItAsPeopleTypeAndPasteIt() {
        String text = CODE.text();
        for (String typed : List.of(
                text.toUpperCase(Locale.ROOT),
                text.replace('-', ' '),
                text.replace('-', '–'),
                text.replace('0', 'O').replace('1', 'l'),
                "\uFEFF" + text + "\r\n",
                "“" + text + "”.",
                "$ shoal join " + text,
                "./shoal join " + text,
                text.replace("-", "-\n"),
                text.replace('-', '\u00a0'))) {
            assertEquals(CODE, InvitationCode.parse(typed), typed);
        }
    }

    @Test
    void noticesEveryWrongSwappedOrMissingCharacter() {
        String symbols = CODE.text().substring(4).replace("-", "");
        var mistyped = new HashSet<String>();
        for (int at = 0; at < symbols.length(); at++) {
            String before = symbols.substring(0, at);
            String after = symbols.substring(at + 1);
            for (char other : "0123456789abcdefghjkmnpqrstuvwxyz".toCharArray()) {
                mistyped.add(before + other + after);
            }
            mistyped.addAll(List.of(
                    before,
                    before + after,
                    before
                            + after.substring(0, Math.min(1, after.length()))
                            + symbols.charAt(at)
                            + after.substring(Math.min(1, after.length()))));
        }
        mistyped.remove(symbols);
        for (String each : mistyped) {
            String said = assertThrows(MalformedException.class, () -> InvitationCode.parse("sh1-" + each), each)
                    .getMessage();
            assertTrue(said.startsWith("the invitation is mistyped"), said);
        }
    }

    @Test
    void namesAnotherVersion() {
        String said = assertThrows(
                        MalformedException.class,
                        () -> InvitationCode.parse("sh2" + CODE.text().substring(3)))
                .getMessage();
        assertTrue(said.contains("version 2") && said.contains("Update Shoal"), said);
    }

    @Test
    void isToldFromAShardAndKeptOutOfMessages() {
        assertTrue(InvitationCode.isMeant(CODE.text()));
        assertFalse(InvitationCode.isMeant("shard-0.gguf"));
        assertEquals("not understood: 'sh1-…'.", InvitationCode.redact("not understood: '" + CODE.text() + "'."));
        assertEquals("an invitation", CODE.toString());
    }
}
