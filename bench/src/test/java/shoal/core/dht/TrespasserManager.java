package shoal.core.dht;

import java.net.Socket;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ExecutorService;
import shoal.verticles.bus.CommandBus;

/** Breaks every rule of {@link shoal.HouseTest}, which proves by it that each can fail. Never run. */
public final class TrespasserManager {
    CommandBus crossing;
    shoal.verticles.launcher.Machine.Running machine;
    shoal.verticles.launcher.Part part;
    org.bouncycastle.cert.X509CertificateHolder certificate;
    io.netty.buffer.ByteBuf netty;
    io.netty.channel.Channel channel;
    io.vertx.core.net.QuicClient quic;
    com.hazelcast.config.Config hazelcast;
    jdk.incubator.vector.FloatVector vector;
    io.vertx.ext.web.Router router;
    io.micrometer.core.instrument.Counter counter;
    io.opentelemetry.api.trace.Span span;
    picocli.CommandLine commandLine;
    org.jline.reader.LineReader lines;
    org.apache.pdfbox.Loader pdf;
    org.docx4j.convert.out.common.writer.SymbolMapper symbols;
    org.jsoup.Jsoup html;
    org.apache.james.mime4j.dom.Message mail;
    javax.jmdns.JmDNS dns;
    dev.onvoid.webrtc.RTCConfiguration webRtc;
    io.nayuki.qrcodegen.QrCode code;
    ch.qos.logback.classic.Level level;
    com.networknt.schema.Schema schema;
    tools.jackson.databind.json.JsonMapper json;
    org.openjdk.jmh.annotations.Mode mode;
    org.slf4j.Logger logger;
    System.Logger anotherLogger;
    ExecutorService threads;
    Path file;
    javax.imageio.ImageReader pictures;
    Socket socket;

    List<Long> clocks() {
        return List.of(System.nanoTime());
    }

    String inTheDefaultLocale(double number) {
        return String.format("%f", number);
    }

    String fromTheProcess() {
        return System.getenv("HOME");
    }
}
