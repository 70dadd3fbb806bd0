package shoal.verticles.demo;

import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.ModelStatus.Member;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.json.JsonMapper;

/** Asks a coordinator's HTTP API about the group of its only stage. */
final class GroupWatch {
    private static final int TIMEOUT_MILLIS = 120_000;
    private static final long POLL_MILLIS = 500;
    private static final Set<String> LINKED = Set.of("leading", "helping", "waiting");

    private final String api;

    /** @param members the leader first; none without a group */
    record Group(List<Member> members, int exchanges, double exchangeMillis) {
        /** How many helpers have computed their part of all that the leader has computed since then. */
        int helpersSince(Group before) {
            if (!nodes().equals(before.nodes())) {
                return 0;
            }
            return (int) IntStream.range(1, members.size())
                    .filter(rank -> missed(rank) == before.missed(rank))
                    .count();
        }

        private List<String> nodes() {
            return members.stream().map(Member::node).toList();
        }

        private long missed(int rank) {
            return members.getFirst().tokens() - members.get(rank).tokens();
        }
    }

    /** @param api as the coordinator prints it */
    GroupWatch(String api) {
        this.api = api;
    }

    /** Waits without a limit until so many machines are linked. */
    Group awaitMembers(int count) throws IOException {
        while (true) {
            Group group = look();
            if (group.members().stream()
                            .filter(member -> LINKED.contains(member.state()))
                            .count()
                    == count) {
                return group;
            }
            try {
                Thread.sleep(POLL_MILLIS);
            } catch (InterruptedException interrupted) {
                throw new InterruptedIOException();
            }
        }
    }

    /** The status alone can be seconds old, but a proof of one token makes all members report. */
    Group look() throws IOException {
        HttpURLConnection proof = open("/shoal/proof");
        proof.setRequestProperty("Content-Type", "application/json");
        proof.setDoOutput(true);
        try (OutputStream out = proof.getOutputStream()) {
            out.write("{\"prompt\": \"a\", \"tokens\": 1}".getBytes(StandardCharsets.UTF_8));
        }
        proof.getResponseCode();
        proof.disconnect();
        try (InputStream in = open("/shoal/nodes").getInputStream()) {
            return OrderCodec.read(ModelStatus.class, JsonMapper.shared().readTree(in)).groups().stream()
                    .findFirst()
                    .map(group -> new Group(group.members(), group.exchanges(), group.exchangeMs()))
                    .orElse(new Group(List.of(), 0, 0));
        }
    }

    private HttpURLConnection open(String route) throws IOException {
        var connection = (HttpURLConnection) URI.create(api + route).toURL().openConnection(Proxy.NO_PROXY);
        connection.setReadTimeout(TIMEOUT_MILLIS);
        return connection;
    }
}
