package shoal.verticles.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import shoal.core.member.Ledger;
import shoal.verticles.disk.AtomicFile;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * The reasons for which the owner's router forwards a port. Tickets and members are named in hexadecimal.
 *
 * @param router the only one that is asked, as {@link shoal.verticles.lan.PortMapping#router} names it; empty before the first
 * @param invitations the open ones that were made for another home
 * @param outside the members that came by one of those, or have connected from the internet. A visit at home does not change that
 * @param unseen the members that joined before this record began, and have not connected since. They may live outside
 */
record OtherHomes(String router, Set<String> invitations, Set<String> outside, Set<String> unseen) {
    OtherHomes {
        invitations = Set.copyOf(invitations);
        outside = Set.copyOf(outside);
        unseen = Set.copyOf(unseen);
    }

    static OtherHomes beginningWith(Set<String> members) {
        return new OtherHomes("", Set.of(), Set.of(), members);
    }

    /** Empty if there is no whole file. */
    static Optional<OtherHomes> read(Path file) throws IOException {
        try {
            return Files.exists(file)
                    ? Optional.of(JsonMapper.shared().readValue(Files.readAllBytes(file), OtherHomes.class))
                    : Optional.empty();
        } catch (JacksonException damaged) {
            return Optional.empty();
        }
    }

    void write(Path file) throws IOException {
        AtomicFile.write(
                file,
                JsonMapper.shared().writeValueAsString(this),
                AtomicFile.Option.DURABLE,
                AtomicFile.Option.OWNER_ONLY);
    }

    boolean needPort() {
        return !invitations.isEmpty() || !outside.isEmpty() || !unseen.isEmpty();
    }

    OtherHomes at(String newRouter) {
        return new OtherHomes(newRouter, invitations, outside, unseen);
    }

    OtherHomes inviting(String ticket) {
        var all = new HashSet<>(invitations);
        all.add(ticket);
        return new OtherHomes(router, all, outside, unseen);
    }

    /**
     * @param members all present ones
     * @param connected whether each of the connected members comes from the internet
     */
    OtherHomes updated(Ledger ledger, long nowSeconds, Set<String> members, Map<String, Boolean> connected) {
        var open = new HashSet<String>();
        var far = new HashSet<>(outside);
        for (Ledger.Entry entry : ledger.entries()) {
            String ticket = entry.invitation().ticket().toHex();
            if (invitations.contains(ticket)) {
                entry.usedBy().forEach(member -> far.add(member.toHex()));
                if (entry.state(nowSeconds) == Ledger.State.OPEN) {
                    open.add(ticket);
                }
            }
        }
        connected.keySet().stream().filter(connected::get).forEach(far::add);
        far.retainAll(members);
        var missed = new HashSet<>(unseen);
        missed.removeAll(connected.keySet());
        missed.retainAll(members);
        return new OtherHomes(router, open, far, missed);
    }
}
