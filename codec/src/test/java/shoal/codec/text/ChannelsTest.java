package shoal.codec.text;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A reply says the same however it is cut into pieces. */
class ChannelsTest {
    @ParameterizedTest
    @CsvSource(delimiter = '~', ignoreLeadingAndTrailingWhitespace = false, textBlock = """
            <|channel|>analysis<|message|>a <b <|ch<|end|><|start|>assistant<|channel|>final<|message|>An <|end|> <|channel|>~An <|end|> <|channel|>~a <b <|ch
            <|channel|>analysis<|message|>Hm<|start|>assistant<|channel|>analysis<|message|>Yes<|start|>assistant<|channel|>final <|constrain|>json<|message|>4~4~HmYes
            <|channel|>analysis<|message|>Hm<|channel|>final<|message|>Yes~Yes~Hm
            <|channel|>analysis<|message|>Hm <|~''~Hm <|
            <|channel|>analysis<|mess~''~''
            <|channel|>final<|message|>Yes~Yes~''
            <|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>commentary<|message|>Look:<|end|><|start|>assistant<|channel|>commentary to=functions.f <|constrain|>json<|message|>{}~Look:<|channel|>commentary to=functions.f <|constrain|>json<|message|>{}~Hm
            <|channel|>analysis<|message|>Hm<|start|>assistant to=functions.f<|channel|>commentary json<|message|>{}~ to=functions.f<|channel|>commentary json<|message|>{}~Hm
            <|channel|>commentary to=assistant<|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>commentary to=assistant<|channel|>final<|message|>Yes~Yes~Hm
            Four <|channel|>s~Four <|channel|>s~''
            <|ch~<|ch~''
            <think>Hm</think>Four~<think>Hm</think>Four~''
            """)
    void thoughtsAreToldFromTheAnswer(String reply, String answer, String thought) {
        for (int size = 1; size <= reply.length(); size++) {
            var channels = new Channels();
            var answers = new StringBuilder();
            var thoughts = new StringBuilder();
            for (int from = 0; from < reply.length(); from += size) {
                Channels.Words words = channels.next(reply.substring(from, Math.min(reply.length(), from + size)));
                answers.append(words.answer());
                thoughts.append(words.thought());
            }
            Channels.Words last = channels.end();
            assertEquals(answer, answers.append(last.answer()).toString(), "in pieces of " + size);
            assertEquals(thought, thoughts.append(last.thought()).toString(), "in pieces of " + size);
        }
    }
}
