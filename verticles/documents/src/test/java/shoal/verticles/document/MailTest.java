package shoal.verticles.document;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class MailTest {
    private static Document read(String mail) throws Exception {
        return DocumentReader.read(mail.getBytes(StandardCharsets.UTF_8), Pages.ALL);
    }

    @Test
    void aMailIsDecodedAndItsAttachmentsAreNamed() throws Exception {
        String warning = "Not read: attached files (map.pdf).";
        assertEquals(new Document("""
        From: club@example.org
        Subject: Fähre

        Um neun, 14 €.

        [attached: map.pdf]

        [%s]""".formatted(warning), 1, List.of(warning), null), read("""
        Received: from a
         by b
        Subject: =?iso-8859-1?Q?F=E4hre?=
        From: club@example.org
        Content-Type: multipart/mixed; boundary=A

        --A
        Content-Type: multipart/alternative; boundary=B

        --B

        Your program shows no HTML.
        --B
        Content-Type: text/html; charset=windows-1252
        Content-Transfer-Encoding: quoted-printable

        <p>Um neun, 1=
        4 =80.
        --B--
        --A
        Content-Type: application/pdf; name=map.pdf
        Content-Transfer-Encoding: base64

        JVBERg==
        --A--
        """.replace("\n", "\r\n")));
    }

    @Test
    void eachMailOfAMailboxIsRead() throws Exception {
        String mail = "From - Mon May 04 10:00:00 2026\nFrom: %s\nContent-Transfer-Encoding: base64\n\n%s\n\n";
        assertEquals(
                "From: b\n\nBus",
                read(mail.formatted("b", "QnVz").replace('\n', '\r')).text());
        assertEquals(
                "From: a\n\nFähre\n\nFrom: b\n\nBus",
                read(mail.formatted("a", "RsOkaHJl") + mail.formatted("b", "QnVz"))
                        .text());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "From: Ann\nTo: Ben\n\nA letter.",
                "From 0123456789012345678901234567890123456789 Mon Sep 17 00:00:00 2001\nFrom: =?UTF-8?q?J=C3=B6?=\n\n--- a",
                "Note: on mail\n\nFrom: a\nContent-Transfer-Encoding: base64\n"
            })
    void textThatOnlyLooksLikeMailStaysAsItIs(String text) throws Exception {
        assertEquals(text, read(text).text());
    }

    @Test
    void anInvitationHasItsTimeAndRoom() throws Exception {
        assertEquals("""
                From: ann

                Come.

                [Calendar invitation]
                Method: REQUEST
                Start: 2027-02-19 13:30 (Europe/Berlin)
                End: 2027-02-19 14:30 UTC
                Location: Heron, 2nd floor""", read("""
                From: ann
                Content-Type: multipart/alternative; boundary=A

                --A

                Come.
                --A
                Content-Type: text/calendar

                BEGIN:VCALENDAR
                METHOD:REQUEST
                BEGIN:VTIMEZONE
                DTSTART:16010101T030000
                END:VTIMEZONE
                BEGIN:VEVENT
                UID:1
                DTSTART;TZID=Europe/Berlin:20270219T133000
                DTEND:20270219T143000Z
                LOCATION:Heron\\, 2nd fl
                 oor
                END:VEVENT
                END:VCALENDAR
                --A--
                """).text());
    }

    @Test
    void quotationsAreMarkedAndTablesInALayoutKeepTheirColumns() throws Exception {
        assertEquals("""
                From: ben

                > > The roof?
                > I pay.
                Good.
                | Tea | | 3 |
                | Jam | 2 | |""", read("""
                From: ben
                Content-Type: text/html

                <table><tr><td><blockquote><blockquote>The roof?</blockquote>I pay.</blockquote>Good.<td>
                <table role=presentation><tr><td>Tea<td><td><table><tr><td>3</table><tr><td>Jam<td>2<td></table></table>
                """).text());
    }
}
