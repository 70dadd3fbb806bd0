package shoal.verticles.api.kept;

import java.util.HashSet;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.core.kept.AnswerRequestContext;
import shoal.core.member.Member;
import shoal.core.people.Person;
import shoal.core.serving.Users;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.PeopleRecord;

/**
 * Who may ask for kept answers, and which machines may hold them, by the swarm's records.
 *
 * @param book null in a role's process
 * @param people likewise
 */
public record KeptAnswerPermissions(
        @Nullable LocalSwarmRecords book, @Nullable PeopleRecord people) {
    /** For a question that is asked now, at this machine. */
    AnswerRequestContext originNow(OptionalLong device) {
        var audience = new HashSet<NodeId>();
        if (book != null) {
            audience.add(book.machine());
            book.roster().members().stream()
                    .filter(member -> member.right().includes(Right.COORDINATE))
                    .forEach(member -> audience.add(member.id()));
        }
        return new AnswerRequestContext(device, audience);
    }

    Optional<Person> person(String user) {
        OptionalLong id = Person.idOf(user);
        return people == null || id.isEmpty()
                ? Optional.empty()
                : Optional.ofNullable(people.all().persons().get(id.getAsLong()));
    }

    boolean isGone(String user) {
        return Users.isPerson(user) && person(user).isEmpty();
    }

    /** A device that this machine merely does not know may be newer than its list. */
    boolean isLockedOut(AnswerRequestContext origin) {
        return people != null && origin.device().stream().anyMatch(people.all().removed()::contains);
    }

    String nameOf(NodeId machine) {
        return Optional.ofNullable(book)
                .flatMap(known -> known.roster().member(machine))
                .map(Member::name)
                .orElse(machine.toShortHex());
    }
}
