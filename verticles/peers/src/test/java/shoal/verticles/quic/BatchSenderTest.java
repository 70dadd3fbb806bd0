package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.SegmentedDatagramPacket;
import java.net.InetSocketAddress;
import java.util.stream.Collectors;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class BatchSenderTest {
    /** Packets are COUNTxSIZE, and datagrams BYTES/SEGMENT or BYTES. */
    @ParameterizedTest
    @CsvSource({
        "1x50, 50",
        "3x1400 1x7 2x1400, 4207/1400 2800/1400",
        "1x50 2x1400, 50 2800/1400",
        "1x1452 2x1200, 1452 2400/1200",
        "2x1200 1x1452 1x1200, 2400/1200 1452 1200",
        "47x1400, 64400/1400 1400",
        "65x100, 6400/100 100",
        "5x16350, 65400/16350 16350"
    })
    void theSystemCutsEachDatagramIntoThePacketsThatWereWritten(String packets, String datagrams) {
        ByteBuf bytes = Unpooled.buffer(100_000).writerIndex(3);
        var runs = new BatchSender.Runs(bytes, new InetSocketAddress("127.0.0.1", 9));
        for (String run : packets.split(" ", -1)) {
            String[] numbers = run.split("x", -1);
            for (int i = 0; i < Integer.parseInt(numbers[0]); i++) {
                runs.add(Integer.parseInt(numbers[1]));
            }
        }
        runs.end();

        assertEquals(
                datagrams,
                runs.datagrams.stream()
                        .map(each -> each.content().readableBytes()
                                + (each instanceof SegmentedDatagramPacket run ? "/" + run.segmentSize() : ""))
                        .collect(Collectors.joining(" ")));
        runs.datagrams.forEach(DatagramPacket::release);
        assertEquals(1, bytes.refCnt());
    }
}
