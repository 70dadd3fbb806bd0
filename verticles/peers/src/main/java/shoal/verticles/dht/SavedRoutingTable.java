package shoal.verticles.dht;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.core.dht.Dht;
import shoal.core.dht.DhtKeys;
import shoal.verticles.disk.AtomicFile;

/**
 * The contacts of the routing table as they lie in a store, so that a restarted process needs no bootstrap. The file's first line
 * names the cluster and its bootstraps. Each further line is a node id, the day on which it was last known, and its addresses.
 * Immutable.
 */
public final class SavedRoutingTable {
    private static final Logger LOG = LoggerFactory.getLogger(SavedRoutingTable.class);
    private static final String FILE = "contacts.txt";
    private static final String FORMAT = "shoal-contacts/1";
    private static final int MAX_BYTES = 256 * 1024;
    private static final int KEPT_DAYS = 30;

    private final Path file;
    private final String cluster;
    private final List<Endpoint> bootstrap;
    private final List<Entry> entries;

    private record Entry(Contact contact, long day) {}

    private SavedRoutingTable(Path file, String cluster, List<Endpoint> bootstrap, List<Entry> entries) {
        this.file = file;
        this.cluster = cluster;
        this.bootstrap = bootstrap;
        this.entries = entries;
    }

    /**
     * Blocks. The result has no contacts if the file is missing, damaged, or of another swarm. It is taken for another swarm's if the
     * cluster's name differs, or if all bootstraps do: its contacts would otherwise tie two swarms of one name together.
     */
    public static SavedRoutingTable read(Path store, String clusterName, List<Endpoint> bootstrap) {
        Path file = store.resolve(FILE);
        var empty = new SavedRoutingTable(file, DhtKeys.cluster(clusterName).toHex(), bootstrap, List.of());
        try (InputStream in = Files.newInputStream(file)) {
            return empty.parse(new String(in.readNBytes(MAX_BYTES), StandardCharsets.US_ASCII));
        } catch (NoSuchFileException firstStart) {
            return empty;
        } catch (IOException | MalformedException | IllegalArgumentException damaged) {
            LOG.warn("{} is damaged or unreadable, and is passed over; it will be written anew", file);
            return empty;
        }
    }

    private SavedRoutingTable parse(String text) {
        List<List<String>> lines =
                text.lines().map(line -> List.of(line.split(" "))).toList();
        if (!text.startsWith(FORMAT + " ")
                || !text.endsWith("\n")
                || lines.size() > 1 + Dht.MAX_REMEMBERED
                || lines.stream().anyMatch(words -> words.size() < 2)) {
            throw new MalformedException("no table of contacts");
        }
        List<Endpoint> earlier = addresses(lines.getFirst());
        var read = new ArrayList<Entry>();
        for (List<String> words : lines.subList(1, lines.size())) {
            read.add(
                    new Entry(new Contact(NodeId.parse(words.get(0)), addresses(words)), Long.parseLong(words.get(1))));
        }
        boolean isOurs = lines.getFirst().get(1).equals(cluster)
                && (bootstrap.isEmpty() || !Collections.disjoint(bootstrap, earlier));
        return isOurs ? new SavedRoutingTable(file, cluster, bootstrap.isEmpty() ? earlier : bootstrap, read) : this;
    }

    private static List<Endpoint> addresses(List<String> words) {
        return words.stream().skip(2).map(Endpoint::parse).toList();
    }

    public List<Contact> contacts() {
        return entries.stream().map(Entry::contact).toList();
    }

    /**
     * Puts the present contacts first. Earlier ones stay for 30 days while there is room, because the last machine of a swarm to be
     * switched off has lost all others by then. Returns this very table if nothing is new.
     *
     * @param day since 1970
     */
    SavedRoutingTable with(List<Contact> present, long day) {
        List<Entry> fresh =
                present.stream().map(contact -> new Entry(contact, day)).toList();
        if (entries.containsAll(fresh)) {
            return this;
        }
        var merged = new LinkedHashMap<NodeId, Entry>();
        Stream.concat(fresh.stream(), entries.stream().filter(entry -> day - entry.day() <= KEPT_DAYS))
                .forEach(entry -> merged.putIfAbsent(entry.contact().id(), entry));
        return new SavedRoutingTable(
                file,
                cluster,
                bootstrap,
                merged.values().stream().limit(Dht.MAX_REMEMBERED).toList());
    }

    /** Blocks. A crash leaves the old file or the new one. */
    void write() throws IOException {
        var text = new StringBuilder(line(FORMAT, cluster, bootstrap));
        for (Entry entry : entries) {
            text.append(line(
                    entry.contact().id().toHex(),
                    Long.toString(entry.day()),
                    entry.contact().endpoints()));
        }
        AtomicFile.write(file, text.toString(), AtomicFile.Option.DURABLE);
    }

    private static String line(String first, String second, List<Endpoint> addresses) {
        return first + " " + second + addresses.stream().map(each -> " " + each).collect(Collectors.joining()) + "\n";
    }

    @Override
    public String toString() {
        return file.toString();
    }
}
