package shoal.codec.group;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;

/** The questions and answers that set up groups. They travel over QUIC, one question a stream. */
public sealed interface GroupMessage {
    int MAX_GROUPS = 256;
    int MAX_TEXT_BYTES = 2048;

    /** A coordinator lists all of its groups that a node belongs to. This replaces its earlier orders, and is answered by a {@link Report}. */
    record Orders(List<Assignment> groups) implements GroupMessage {
        public Orders {
            groups = List.copyOf(groups);
            Bounds.requireRange("groups", groups.size(), 0, MAX_GROUPS);
        }
    }

    /**
     * What a node can do in groups, and how its groups are.
     *
     * @param leads whether its own stages can have helpers
     * @param exact whether it computes rows in the CPU's order of sums
     * @param threads that it computes with
     * @param groups in the order of the {@link Orders}
     */
    record Report(boolean leads, boolean helps, boolean exact, int threads, List<Standing> groups)
            implements GroupMessage {
        public Report {
            groups = List.copyOf(groups);
            Bounds.requireRange("groups", groups.size(), 0, MAX_GROUPS);
        }
    }

    /**
     * One member's view of a group.
     *
     * @param trouble why this member does not take part; empty if it can
     * @param tokens that this member has computed its part of, by its own count
     * @param figures null from a helper, and from a leader with trouble
     * @param unlinked comes with the figures: why each helper is not linked, in the order of the deal; empty for a linked one
     */
    record Standing(String trouble, long tokens, @Nullable GroupFigures figures, List<String> unlinked) {
        /** A helper's trouble until it holds its rows. A report cannot take further fields, so this value stands for a code and must not change. */
        public static final String FETCHING = "it still fetches its rows";

        public Standing {
            unlinked = List.copyOf(unlinked);
            Bounds.requireText("trouble", trouble, MAX_TEXT_BYTES);
            unlinked.forEach(why -> Bounds.requireText("trouble", why, MAX_TEXT_BYTES));
        }

        /** Whether a trouble, a member's own or one that its leader reports, is {@link #FETCHING}. */
        public static boolean isFetching(String trouble) {
            return FETCHING.equals(trouble);
        }

        /** A member that has no figures. */
        public Standing(String trouble, long tokens) {
            this(trouble, tokens, null, List.of());
        }

        /** Why this leader has not linked a helper; empty if it has. */
        public String troubleWith(int rank) {
            if (rank <= unlinked.size()) {
                return unlinked.get(rank - 1);
            }
            return trouble.isEmpty() ? "the leader does not report it" : "at the leader, " + trouble;
        }
    }

    /**
     * A leader asks a helper to a new mesh. The answer is {@link Listening}.
     *
     * @param cacheType as in profiles
     * @param schedule a hash of the leader's steps and order of sums, which the helper's must match
     * @param key encrypts this one mesh
     */
    record Invite(
            Hash256 file,
            LayerRange layers,
            RowShares deal,
            int rank,
            int contextLength,
            String cacheType,
            Hash256 schedule,
            Hash256 key)
            implements GroupMessage {
        public Invite {
            Bounds.requireRange("rank", rank, 1, deal.members() - 1);
            Bounds.requireRange("context length", contextLength, 1, Integer.MAX_VALUE / 2);
        }

        @Override
        public String toString() {
            return "an invitation for layers " + layers;
        }
    }

    /** @param exact as in {@link Report} */
    record Listening(int port, boolean exact) implements GroupMessage {
        public Listening {
            Bounds.requireRange("port", port, 1, 65_535);
        }
    }

    /**
     * A leader has a helper connect to the others. The answer is {@link Linked}.
     *
     * @param ports of the helpers, in the order of the deal; 0 for one that is not in this mesh
     */
    record Link(Hash256 file, LayerRange layers, List<Integer> ports) implements GroupMessage {
        public Link {
            ports = List.copyOf(ports);
            Bounds.requireRange("ports", ports.size(), 1, RowShares.MAX_HELPERS);
            ports.forEach(port -> Bounds.requireRange("port", port, 0, 65_535));
        }
    }

    record Linked() implements GroupMessage {}

    /** A coordinator has a node time the way to another one's port for meshes. The answer is {@link Distance}. */
    record Survey(Contact other) implements GroupMessage {}

    /** A node asks another to open its port for meshes. The answer is {@link Opened}. */
    record Knock() implements GroupMessage {}

    /** @param megabits a second, of its adapter towards the asking node; 0 if that is not known */
    record Opened(int port, int megabits) implements GroupMessage {
        public Opened {
            Bounds.requireRange("port", port, 1, 65_535);
        }
    }

    /** The speeds are those of both nodes' adapters, as in {@link Opened}. */
    record Distance(long roundTripNanos, int ownMegabits, int otherMegabits) implements GroupMessage {}

    /** A coordinator has a node send {@code Bursts} to another one. The answer is {@link Rate}. */
    record Gauge(Contact other) implements GroupMessage {}

    /** A node announces bursts to another one's port for meshes, under a new key. The answer is {@link Opened}. */
    record Expect(Hash256 key) implements GroupMessage {}

    record Rate(long bitsPerSecond) implements GroupMessage {}
}
