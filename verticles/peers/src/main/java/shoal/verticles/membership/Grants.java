package shoal.verticles.membership;

import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.core.people.People;

/** All that a swarm's records allow at one moment: to machines, administrators, people and their devices. */
record Grants(Set<Object> all) {
    static Grants of(LocalSwarmRecords book) {
        People people = book.people().all();
        return new Grants(Stream.of(
                        book.roster().members().stream().map(member -> Map.entry(member.id(), member.right())),
                        book.administrators().stream(),
                        people.persons().values().stream(),
                        people.devices().values().stream())
                .<Object>flatMap(each -> each)
                .collect(Collectors.toSet()));
    }

    /** Whether something was removed since then. A changed right counts too, since it may be a lesser one. */
    boolean lacksAnyOf(Grants earlier) {
        return !all.containsAll(earlier.all);
    }
}
