package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class TerminalSizeTest {
    @Test
    void linesBreakAtSpacesAndNoWordIsCut() {
        assertEquals(
                "page and\nAPI\nhttp://127.0.0.1:8080\nis here\n\nshort",
                new TerminalSize(24, 10).wrap("page and API  http://127.0.0.1:8080 is here\n\nshort"));
    }

    @Test
    void aTextStaysRightOfItsHeadWhereThereIsRoom() {
        assertEquals("ok  one two\n    three", new TerminalSize(24, 12).wrap("ok  ", "one two three"));
        assertEquals("ok  one\ntwo", new TerminalSize(24, 7).wrap("ok  ", "one two"));
    }
}
