package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.core.member.Administration;
import shoal.core.member.Ledger;
import shoal.core.member.Member;
import shoal.core.member.Roster;
import shoal.core.member.Signed;
import shoal.core.member.SwarmRecords;

/** The swarm's members and administrators. The invitations of this machine are saved with them, and told to nobody. */
final class RosterRecord extends ReplicatedRecord<Administration> {
    private static final Logger LOG = LoggerFactory.getLogger(RosterRecord.class);

    private final Path path;
    private final SwarmFile opened;
    private volatile Ledger ledger;

    RosterRecord(LocalSwarmRecords book, Path path, SwarmFile file) {
        super(book, file.administration());
        this.path = path;
        opened = file;
        ledger = file.ledger();
    }

    Ledger ledger() {
        return ledger;
    }

    synchronized void decide(Administration next, Ledger invitations) throws IOException {
        Ledger before = ledger;
        ledger = invitations;
        try {
            decide(offerOf(next));
        } catch (IOException | RuntimeException undone) {
            ledger = before;
            throw undone;
        }
    }

    @Override
    Administration merge(Administration held, byte[] offer, ExchangePeer from) {
        List<SwarmRecords> told = RecordOfferCodec.split(offer, Administration.MAX_ROSTERS).stream()
                .map(SwarmRecords::parse)
                .toList();
        Administration next = held;
        for (SwarmRecords each : told) {
            next = next.hear(each, from.id(), book.machine());
        }
        if (from.equals(book.self())) {
            return next;
        }
        Roster united = book.isOwner() ? united(held, told) : held.signedRoster();
        boolean hasForked = !united.equals(held.signedRoster());
        if (hasForked || ownActs(next) > ownActs(held)) {
            LOG.warn(
                    "this machine's key has signed what it does not know: the store was restored from a backup, or a copy of it runs elsewhere. The records are united, and its open invitations withdrawn; stop any second copy");
            ledger = ledger.withdraw(_ -> true); // Any of them may have been withdrawn since.
        }
        next = hasForked ? next.withRoster(united.sign(book.key())) : next;
        for (Member member : held.roster().members()) {
            ledger = next.roster().member(member.id()).isPresent() ? ledger : ledger.withdrawUsedBy(member.id());
        }
        return next;
    }

    /** The owner's roster, with those of the told ones that have a history which it lacks. */
    private Roster united(Administration held, List<SwarmRecords> told) {
        return told.stream()
                .filter(each -> each.differsInRoster(held.records()))
                .map(each -> Roster.open(each.roster(), book.owner()))
                .reduce(held.signedRoster(), (own, other) -> own.supersedes(other) ? own : own.merge(other));
    }

    private long ownActs(Administration known) {
        return known.records().acts().stream()
                .filter(act -> act.author().equals(book.machine()))
                .count();
    }

    @Override
    byte[] offer(ExchangePeer to) {
        return offerOf(value());
    }

    private static byte[] offerOf(Administration known) {
        return RecordOfferCodec.join(Stream.concat(
                Stream.of(known.records().toBytes()),
                known.otherRosters().stream().map(Signed::toBytes)));
    }

    @Override
    void write(Administration next) throws IOException {
        opened.with(next, ledger).write(path);
    }
}
