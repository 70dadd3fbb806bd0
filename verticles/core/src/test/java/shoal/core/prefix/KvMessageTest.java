package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.KvCacheFrame;

class KvMessageTest {
    private static final LayerRange LAYERS = new LayerRange(4, 7);
    private static final PrefixMessage.Subject SUBJECT =
            new PrefixMessage.Subject(Hash256.ZERO, "cpu", PageHashes.of(new int[40], 40));

    @Test
    void eachMessageComesBackAndNoneIsReadFromHalfItsBytes() {
        for (KvMessage message : List.of(
                new KvMessage.Scoped("person:änn", new PrefixMessage.Done().toFrame()),
                new KvMessage.Working(900),
                new KvMessage.TakeRest(-3, 48),
                new KvMessage.Seed(
                        SUBJECT,
                        List.of(new KvBackupIndex.Key(new KvBackupSource(7, LAYERS, new NodeId(Hash256.ZERO)), 5)),
                        new PageMessage.Append(
                                new PrefixMessage.Place(-8, 0, 6),
                                new PageMessage.Span(0, 32, List.of(32)),
                                List.of(new PageMessage.Source(
                                        new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 1))),
                                        LAYERS,
                                        9)))),
                new KvMessage.Renew(Hash256.ZERO),
                new KvMessage.MirrorBackup(SUBJECT, new KvBackupSource(-7, LAYERS, new NodeId(Hash256.ZERO)), 5, true),
                new KvMessage.BeginBackup(-7, Hash256.ZERO, LAYERS, "cpu", 5, 3, 4096),
                new KvMessage.Window(5, 16, 1024, 2048))) {
            assertEquals(message, KvMessage.of(message.toFrame()));
            ByteBuffer bytes = message.toFrame().message();
            assertThrows(
                    MalformedException.class,
                    () -> KvMessage.of(new KvCacheFrame.Prefix(bytes.slice(0, bytes.remaining() / 2))));
        }
    }
}
