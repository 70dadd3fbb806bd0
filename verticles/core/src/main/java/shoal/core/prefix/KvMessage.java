package shoal.core.prefix;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.KvCacheFrame;

/** The messages about KV backups, and the progress of transfers. They share the frame of {@link PrefixMessage}. */
public sealed interface KvMessage {
    int FIRST_NUMBER = 64;

    /**
     * Carries any question of a coordinator. The node may send {@link Working} before it answers.
     *
     * @param scope whose conversation it is: a person's, or empty for all who are no person
     */
    record Scoped(String scope, KvCacheFrame.Prefix question) implements KvMessage {}

    /** The work on a question has advanced. @param secondsLeft 0 if the node cannot tell */
    record Working(int secondsLeft) implements KvMessage {}

    /** A loan still travels, so its lender keeps it. It is answered by {@link PrefixMessage.Done}. */
    record Renew(Hash256 piecesRoot) implements KvMessage {}

    /**
     * Tells a spare which prompt a KV backup is, so that the backup skips what the spare's disk has. It is answered by {@link PrefixMessage.Done}.
     *
     * @param writes whether the spare also writes the subject's other pages to its disk, as they arrive
     */
    record MirrorBackup(PrefixMessage.Subject subject, KvBackupSource source, long session, boolean writes)
            implements KvMessage {}

    /**
     * A stage announces a sequence to its spare, which answers with {@link Window}.
     *
     * @param parent the session with which it shares so many positions, or 0
     */
    record BeginBackup(
            long pipeline, Hash256 shard, LayerRange layers, String order, long session, long parent, int shared)
            implements KvMessage {}

    /**
     * The positions of a sequence that a spare wants.
     *
     * @param from the spare has those before
     * @param awaited a mirror waits for those before, so they travel even after the sequence has finished
     * @param most the spare has no room for later ones; 0 if it has dropped the sequence
     */
    record Window(long session, int from, int awaited, int most) implements KvMessage {
        public Window {
            Bounds.requireRange("positions beyond a page", (from | awaited | most) % PageHashes.PAGE_POSITIONS, 0, 0);
        }
    }

    /**
     * An append whose node takes the pages from its own KV backups and disk, as far as these reach. It is answered as the append is.
     *
     * @param backups one for each of the append's sources
     */
    record Seed(PrefixMessage.Subject subject, List<KvBackupIndex.Key> backups, PageMessage.Append append)
            implements KvMessage {
        public Seed {
            int sources = append.sources().size();
            Bounds.requireRange("backups", backups.size(), sources, sources);
        }
    }

    /** As {@link PageMessage.Take}, without the pages before a position. */
    record TakeRest(long ticket, int from) implements KvMessage {
        public TakeRest {
            Bounds.requireRange("positions beyond a page", from % PageHashes.PAGE_POSITIONS, 0, 0);
        }
    }

    default KvCacheFrame.Prefix toFrame() {
        var out = new ByteWriter();
        switch (this) {
            case Scoped it ->
                number(out, 0)
                        .putText(it.scope())
                        .putBytes(it.question().message().duplicate());
            case Working it -> number(out, 1).putVarint(it.secondsLeft());
            case Renew it -> number(out, 2).putHash(it.piecesRoot());
            case MirrorBackup it ->
                put(PrefixFieldCodec.putSubject(number(out, 3), it.subject()), it.source())
                        .putLong(it.session())
                        .putVarint(it.writes() ? 1 : 0);
            case BeginBackup it -> {
                PrefixFieldCodec.putLayers(number(out, 4).putLong(it.pipeline()).putHash(it.shard()), it.layers());
                out.putText(it.order())
                        .putLong(it.session())
                        .putLong(it.parent())
                        .putVarint(it.shared());
            }
            case Window it ->
                number(out, 5)
                        .putLong(it.session())
                        .putVarint(it.from())
                        .putVarint(it.awaited())
                        .putVarint(it.most());
            case Seed it -> {
                PrefixFieldCodec.putList(
                        PrefixFieldCodec.putSubject(number(out, 6), it.subject()),
                        it.backups(),
                        key -> put(out, key.source()).putLong(key.session()));
                out.putBytes(it.append().toFrame().message().duplicate());
            }
            case TakeRest it -> number(out, 7).putLong(it.ticket()).putVarint(it.from());
        }
        return new KvCacheFrame.Prefix(out.asBuffer());
    }

    private static ByteWriter number(ByteWriter out, int index) {
        return out.putByte(FIRST_NUMBER + index);
    }

    static boolean isIn(Frame frame) {
        return frame instanceof KvCacheFrame.Prefix(ByteBuffer message)
                && message.get(message.position()) >= FIRST_NUMBER;
    }

    /** @throws MalformedException if the frame holds no such message */
    static KvMessage of(Frame frame) {
        if (!(frame instanceof KvCacheFrame.Prefix(ByteBuffer message))) {
            throw new MalformedException(frame.type() + " is no message about KV caches");
        }
        return PrefixFieldCodec.readWhole(message, "a message about KV caches", in -> switch (in.readSlice("message", 1)
                        .get()
                - FIRST_NUMBER) {
            case 0 ->
                new Scoped(
                        PrefixFieldCodec.readText(in, "scope"),
                        new KvCacheFrame.Prefix(in.readSlice("question", in.remaining())));
            case 1 -> new Working(PrefixFieldCodec.readNumber(in, "seconds"));
            case 2 -> new Renew(in.readHash("pieces root"));
            case 3 ->
                new MirrorBackup(
                        PrefixFieldCodec.readSubject(in),
                        source(in),
                        in.readLong("session"),
                        in.readVarint("writes", 0, 1) == 1);
            case 4 ->
                new BeginBackup(
                        in.readLong("pipeline"),
                        in.readHash("shard"),
                        PrefixFieldCodec.readLayers(in),
                        PrefixFieldCodec.readText(in, "order"),
                        in.readLong("session"),
                        in.readLong("parent"),
                        PrefixFieldCodec.readNumber(in, "shared"));
            case 5 ->
                new Window(
                        in.readLong("session"),
                        PrefixFieldCodec.readNumber(in, "from"),
                        PrefixFieldCodec.readNumber(in, "awaited"),
                        PrefixFieldCodec.readNumber(in, "most"));
            case 6 -> seed(in);
            case 7 -> new TakeRest(in.readLong("ticket"), PrefixFieldCodec.readNumber(in, "from"));
            default -> throw new MalformedException("a message about KV caches has an unknown number");
        });
    }

    private static Seed seed(ByteCursor in) {
        PrefixMessage.Subject subject = PrefixFieldCodec.readSubject(in);
        List<KvBackupIndex.Key> backups = PrefixFieldCodec.readList(
                in,
                "backups",
                GenerationFrame.GenerationStarted.MAX_STAGES,
                () -> new KvBackupIndex.Key(source(in), in.readLong("session")));
        if (!(PageMessage.of(new KvCacheFrame.Prefix(in.readSlice("append", in.remaining())))
                instanceof PageMessage.Append append)) {
            throw new MalformedException("a seed ends with another message than an append");
        }
        return new Seed(subject, backups, append);
    }

    private static ByteWriter put(ByteWriter out, KvBackupSource source) {
        return PrefixFieldCodec.putLayers(out.putLong(source.pipeline()), source.layers())
                .putHash(source.sender().hash());
    }

    private static KvBackupSource source(ByteCursor in) {
        return new KvBackupSource(
                in.readLong("pipeline"), PrefixFieldCodec.readLayers(in), new NodeId(in.readHash("sender")));
    }
}
