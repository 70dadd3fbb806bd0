package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import java.time.InstantSource;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.membership.MembershipVerticle;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Admission;
import shoal.verticles.peer.Peers;

/** Which parts a process has. A role is a machine with fewer of them, and the defaults are a role's. */
sealed interface Parts {
    Role role();

    /** Whether it seeds, relays, and is the first address that others know. */
    default boolean isRendezvous() {
        return role() == Role.RENDEZVOUS;
    }

    default boolean computes() {
        return role() == Role.NODE;
    }

    default boolean servesApi() {
        return role() == Role.COORDINATOR;
    }

    /** Whether others take its layers over before it ends. */
    default boolean handsOver() {
        return true;
    }

    /** Whether it is someone's computer in a swarm with invitations. It then knows its swarm without asking, and spares its user. */
    default boolean isMachine() {
        return false;
    }

    default @Nullable Admission admission() {
        return null;
    }

    default Role announcedRole() {
        return role();
    }

    default InstantSource clock() {
        return InstantSource.system();
    }

    default String name() {
        return "";
    }

    /** Accepts the names of the files that {@code torrent.public} publishes; null for all. */
    default @Nullable Predicate<String> published() {
        return null;
    }

    /** Those that start as soon as QUIC is open. */
    default List<Deployable> firstVerticles(Peers peers, CommandBus bus) {
        return List.of();
    }

    record OfRole(Role role) implements Parts {}

    record OfMachine(SwarmBook book) implements Parts {
        @Override
        public Role role() {
            return Role.NODE;
        }

        @Override
        public boolean isRendezvous() {
            return book.isOwner();
        }

        @Override
        public boolean computes() {
            return book.right().includes(Right.COMPUTE);
        }

        @Override
        public boolean servesApi() {
            return book.right().includes(Right.ASK);
        }

        @Override
        public boolean handsOver() {
            return book.right() != Right.GUEST && !book.isOwner();
        }

        @Override
        public boolean isMachine() {
            return true;
        }

        @Override
        public Admission admission() {
            return book.admission();
        }

        @Override
        public Role announcedRole() {
            return admission().role(role());
        }

        @Override
        public InstantSource clock() {
            return book.clock();
        }

        @Override
        public String name() {
            return book.name();
        }

        /** Who allows the public for one link has not meant the models that anybody in the swarm pulls later. */
        @Override
        public Predicate<String> published() {
            return name -> book.roster().charter().models().stream()
                    .anyMatch(model -> SplitSet.fileNames(model).contains(name)
                            || model.equals(name)
                            || model.equals(SplitSet.joinedName(name))
                            || ProjectorNames.forModel(model).equals(name));
        }

        @Override
        public List<Deployable> firstVerticles(Peers peers, CommandBus bus) {
            return List.of(new MembershipVerticle(peers, bus, book));
        }
    }
}
