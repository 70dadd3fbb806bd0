package shoal.verticles.api.routing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.member.Charter;
import shoal.core.people.Person;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.membership.SwarmStore;

final class TokenQuotaMeterTest {
    private static final List<Integer> PROMPT = IntStream.range(0, 2000).boxed().toList();

    @ParameterizedTest
    @CsvSource({"1990, 11", "-1, 1"})
    void aStopCostsNoCachedTokenWhetherTheCoordinatorTellsOfThemOrNot(int told, int cost, @TempDir Path store)
            throws IOException {
        PeopleRecord people = new SwarmStore(store)
                .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk")
                .people();
        Person ann = new PeopleKeys(people)
                .add("Ann", PeopleKeys.Rights.UNCHANGED, "", true)
                .person();
        var meter = new TokenQuotaMeter(people);
        for (int cached : List.of(0, told)) {
            TokenQuotaMeter.Tab tab = meter.open(ann.user());
            tab.hear(new JobMessage.GenerationAccepted(
                    "m", new JobMessage.Tokenized(PROMPT, _ -> new byte[0]), List.of()));
            tab.hear(new JobMessage.GenerationEvent.Token(List.of(), List.of(), null, null, cached));
            tab.close();
        }
        assertEquals(2001 + cost, people.usage().tokensToday(ann));
    }
}
