package shoal.verticles.cli.swarm;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.dht.DhtKeys;
import shoal.verticles.bus.ProofMessage.Proof;
import shoal.verticles.bus.ProofMessage.ProvenFile;
import shoal.verticles.bus.ProofMessage.ProvenHelp;
import shoal.verticles.bus.ProofMessage.ProvenStage;
import shoal.verticles.client.SwarmProbe;
import shoal.verticles.peer.PeerRefusedException;

/** Checks a coordinator's account of its swarm against what the peers show, row by row. */
public final class SwarmChecks {
    private final Proof proof;
    private final RandomGenerator random;
    private final List<Row> rows = new ArrayList<>();

    /**
     * One line of the table.
     *
     * @param check the kind: files, DHT, loaded, stages, groups
     * @param found in words
     */
    public record Row(String check, String what, boolean ok, String found) {}

    public SwarmChecks(Proof proof, RandomGenerator random) {
        this.proof = proof;
        this.random = random;
    }

    public List<Row> rows() {
        return rows;
    }

    private void row(String check, String what, boolean ok, String found) {
        rows.add(new Row(check, what, ok, found));
    }

    // ----------------------------------------------------------------------------------- files and the DHT

    /**
     * Checks that some peer has each file whole and intact, and that the DHT names the peers with the file and its
     * layers.
     */
    public void filesAndRecords(SwarmProbe probe, List<Endpoint> first) {
        var inDht = new ArrayList<Row>();
        Set<Hash256> seen = new HashSet<>();
        for (ProvenFile file : proof.files()) {
            Hash256 root = Hash256.parse(file.piecesRoot());
            LayerRange layers = layers(file.layers());
            String name = file.name();
            try {
                List<Contact> seeders = probe.providers(first, DhtKeys.file(root));
                if (seen.add(root)) {
                    String what = proof.unsplit() ? proof.model() : name;
                    inDht.add(new Row("DHT", what, !seeders.isEmpty(), records(seeders)));
                    copies(probe, what, root, seeders);
                }
                List<Contact> ready = probe.providers(first, DhtKeys.layers(Hash256.parse(proof.modelRoot()), layers));
                inDht.add(withOwner(file, layers, ready));
            } catch (PeerRefusedException unreachable) {
                inDht.add(new Row("DHT", name, false, "the DHT cannot be asked: " + unreachable.getMessage()));
            }
        }
        rows.addAll(inDht);
    }

    private void copies(SwarmProbe probe, String what, Hash256 root, List<Contact> seeders) {
        int whole = 0;
        int parts = 0;
        var wrong = new ArrayList<String>();
        for (Contact seeder : seeders) {
            try {
                SwarmProbe.Copy copy = probe.copy(seeder, root, random);
                whole += copy.isWhole() ? 1 : 0;
                parts += copy.isWhole() ? 0 : 1;
            } catch (PeerRefusedException | MalformedException failure) {
                wrong.add(seeder.id().toShortHex() + ": " + failure.getMessage());
            }
        }
        String found = whole
                + (whole == 1 ? " whole copy" : " whole copies")
                + (parts == 0 ? "" : ", " + parts + " in part")
                + (whole + parts == 0 ? "" : ", a piece of each has the right hash");
        row("files", what, whole > 0, wrong.isEmpty() ? found : found + "; not from " + String.join("; ", wrong));
    }

    private static String records(List<Contact> providers) {
        return providers.isEmpty()
                ? "no record"
                : providers.size() + (providers.size() == 1 ? " signed record" : " signed records") + ": "
                        + String.join(
                                ", ",
                                providers.stream()
                                        .map(each -> each.id().toShortHex())
                                        .toList());
    }

    private static Row withOwner(ProvenFile file, LayerRange layers, List<Contact> ready) {
        Set<NodeId> announced = new HashSet<>();
        ready.forEach(contact -> announced.add(contact.id()));
        var missing = file.nodes().stream()
                .map(NodeId::parse)
                .limit(1) // The other nodes may still be loading.
                .filter(node -> !announced.contains(node))
                .map(NodeId::toShortHex)
                .toList();
        return new Row(
                "DHT",
                "layers " + layers,
                missing.isEmpty() && !ready.isEmpty(),
                missing.isEmpty()
                        ? records(ready)
                        : "no record of " + String.join(", ", missing) + "; " + records(ready));
    }

    private static LayerRange layers(List<Integer> ends) {
        return new LayerRange(ends.getFirst(), ends.getLast());
    }

    // -------------------------------------------------------------------------------------- loaded, and used

    /** Checks that each node itself reports its layers as loaded. */
    void loaded() {
        for (ProvenStage stage : proof.stages()) {
            boolean loaded = stage.loaded();
            row(
                    "loaded",
                    "layers " + layers(stage.layers()),
                    loaded,
                    shortened(stage.node()) + (loaded ? " has them loaded" : " does not have them loaded"));
        }
    }

    private static String shortened(String node) {
        return NodeId.parse(node).toShortHex();
    }

    /** Checks that all tokens passed each stage, and that each stage got exactly what the one before it sent. */
    void generation() {
        int prompt = proof.promptTokens().size();
        int generated = proof.tokens().size();
        String trouble = proof.trouble();
        row(
                "generation",
                proof.model(),
                trouble.isEmpty() && generated > 0,
                trouble.isEmpty() ? prompt + " tokens of a prompt, " + generated + " generated" : trouble);
        long expected = prompt + generated - 1L;
        List<ProvenStage> stages = proof.stages();
        for (int i = 0; i < stages.size(); i++) {
            ProvenStage stage = stages.get(i);
            String own = stage.trouble();
            if (!own.isEmpty()) {
                row("stages", "layers " + layers(stage.layers()), false, shortened(stage.node()) + ": " + own);
                continue;
            }
            boolean last = i == stages.size() - 1;
            long in = stage.tokensIn();
            String hashIn = String.valueOf(stage.hashIn());
            String hashOut = String.valueOf(stage.hashOut());
            // The first stage gets the prompt, and all generated tokens but the last.
            String before = i == 0
                    ? hashOf(Stream.concat(proof.promptTokens().stream(), proof.tokens().stream())
                            .limit(Math.max(0, expected)))
                    : stages.get(i - 1).hashOut();
            boolean got = in == expected && hashIn.equals(before);
            boolean gave = !last || stage.tokensOut() == generated && hashOut.equals(hashOf(proof.tokens().stream()));
            String found = in + " tokens in, " + stage.tokensOut() + " out";
            String wrong = in != expected
                    ? " instead of " + expected
                    : !hashIn.equals(before)
                            ? "; what came in is not what " + (i == 0 ? "the coordinator" : "the stage before")
                                    + " sent"
                            : !gave ? "; what it sampled is not what the coordinator got" : "";
            row(
                    "stages",
                    "layers " + layers(stage.layers()),
                    got && gave,
                    shortened(stage.node()) + ": " + found + wrong
                            + (got && gave ? ", " + hashIn.substring(0, 8) + " → " + hashOut.substring(0, 8) : ""));
        }
        if (stages.isEmpty()) {
            row("stages", "", false, "the coordinator names none");
        }
    }

    /** Checks that each helper is linked, and has itself counted the tokens that its leader counts for it. */
    void groups() {
        for (ProvenHelp helper : proof.helpers()) {
            String what = "layers " + layers(helper.layers());
            String who = shortened(helper.node()) + " for " + shortened(helper.leader()) + ": ";
            String state = helper.state();
            List<Long> credited = helper.tokensByLeader();
            List<Long> own = helper.tokensByHelper();
            long tokens = credited.getFirst();
            if (state.equals("unlinked")) {
                row("groups", what, false, who + "not linked; " + helper.trouble());
            } else if (state.equals("fetching")) {
                row("groups", what, true, who + "it still fetches its rows");
            } else if (tokens > own.getLast() || own.getFirst() > credited.getLast()) {
                row("groups", what, false, who + "it counts " + own.getFirst() + " tokens, and the leader " + tokens);
            } else if (tokens <= 0) {
                row("groups", what, true, who + "linked, but the leader gave it no rows");
            } else {
                row(
                        "groups",
                        what,
                        true,
                        who + tokens + " tokens, and its own count agrees; its share is now "
                                + Math.round(100 * helper.share()) + " %");
            }
        }
    }

    private static String hashOf(Stream<Integer> tokens) {
        var bytes = new ByteWriter();
        tokens.forEach(bytes::putInt);
        return Hash256.sha256(bytes.toBytes()).toHex();
    }
}
