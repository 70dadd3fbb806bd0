package shoal.verticles.cli.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ChatEntryTest {
    /** A bar is Enter, a pilcrow a line break within a paste, and Q three quotes. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', emptyValue = "", textBlock = """
            // Adds.¶int a; ~ '' ~ // Adds.¶int a;
            /* why */ int a; ~ '' ~ /* why */ int a;
            /usr/bin/env fails ~ '' ~ /usr/bin/env fails
            /clear¶is a route of mine ~ '' ~ /clear¶is a route of mine
            Q/bye Q ~ '' ~ /bye
            Q|  indented|/bye|Q ~ '' ~ '  indented¶/bye'
            QDoc.Q¶def f(): pass ~ '' ~ QDoc.Q¶def f(): pass
            Qsay "a"Q ~ '' ~ say "a"
            /system Q|Be brief.|Be kind.Q ~ /system ~ Be brief.¶Be kind.
            /set system QBe¶brief.Q ~ /set ~ system Be¶brief.
            /set system Be\\|brief. ~ /set ~ system Be¶brief.
            /BYE ~ /bye ~ ''
            /? set ~ /? ~ set
            /hepl ~ /hepl ~ ''
            """)
    void tellsMessagesFromCommands(String typed, String command, String text) throws IOException {
        var lines = new ArrayDeque<>(List.of(expand(typed).split("\\|")));
        ChatEntry entry = ChatEntry.read(new ChatInput() {
            @Override
            public @Nullable String line(String sign) {
                return lines.poll();
            }

            @Override
            public void close() {}
        });
        assertEquals(new ChatEntry(command, expand(text)), entry);
        assertTrue(lines.isEmpty());
    }

    private static String expand(String text) {
        return text.replace('¶', '\n').replace("Q", "\"\"\"");
    }
}
