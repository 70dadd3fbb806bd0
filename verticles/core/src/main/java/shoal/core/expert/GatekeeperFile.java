package shoal.core.expert;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.TreeMap;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.MalformedException;
import shoal.codec.expert.ExpertId;

/** The bytes of trained clusters; docs/internals/FORMATS.md has the format. */
public final class GatekeeperFile {
    private static final int MAGIC = 0x53474b31; // SGK1
    private static final int MOST_EXPERTS = 1 << 20;

    private GatekeeperFile() {}

    public static byte[] write(List<ExpertCluster> clusters) {
        var w = new ByteWriter().putInt(MAGIC).putVarint(clusters.size());
        for (ExpertCluster cluster : clusters) {
            w.putText(cluster.name())
                    .putVarint(cluster.requests())
                    .putVarint(cluster.shares().size());
            new TreeMap<>(cluster.shares()).forEach((id, share) -> id.writeTo(w).putInt(Float.floatToIntBits(share)));
            w.putVarint(cluster.words().size());
            new TreeMap<>(cluster.words())
                    .forEach((word, count) -> w.putShort(word).putVarint(count));
        }
        return w.toBytes();
    }

    /** @throws MalformedException if it is something else */
    public static List<ExpertCluster> read(byte[] bytes) {
        var c = new ByteCursor(bytes);
        if (c.readInt("magic number") != MAGIC) {
            throw new MalformedException("it does not begin with SGK1");
        }
        var clusters = new ArrayList<ExpertCluster>();
        for (int left = c.readCount("clusters", GatekeeperTraining.MOST_CLUSTERS, 4); left > 0; left--) {
            String name = c.readText("name", 64);
            int requests = (int) c.readVarint("requests", 0, Integer.MAX_VALUE / 2);
            var shares = new HashMap<ExpertId, Float>();
            for (int i = c.readCount("experts", MOST_EXPERTS, 6); i > 0; i--) {
                ExpertId id = ExpertId.read(c);
                float share = Float.intBitsToFloat(c.readInt("share"));
                if (!(share >= 0 && share < 2)) {
                    throw new MalformedException("the share of " + id + " is " + share);
                }
                shares.put(id, share);
            }
            var words = new HashMap<Integer, Integer>();
            for (int i = c.readCount("words", PromptWords.HASHES, 3); i > 0; i--) {
                words.put(c.readUnsignedShort("word"), (int) c.readVarint("count", 1, requests));
            }
            clusters.add(new ExpertCluster(name, requests, shares, words));
        }
        c.expectEnd("the clusters");
        return clusters;
    }
}
