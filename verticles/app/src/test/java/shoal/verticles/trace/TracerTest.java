package shoal.verticles.trace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Role;
import shoal.codec.wire.TraceContext;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.pieces.CapturedLog;

@Timeout(120)
class TracerTest {
    private static final NodeId NODE = NodeId.parse("ab".repeat(32));
    private static final Profile PLAIN = new ProfileReader().read();
    private static final String ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT";

    private static Profile profile(String endpoint, int percent) {
        return new ProfileReader()
                .set("trace.endpoint=" + endpoint)
                .set("trace.percent=" + percent)
                .read();
    }

    private static Tracer open(Profile profile, Map<String, String> environment) {
        return Tracer.open(profile, Role.NODE, NODE, "shoal 1.2", environment);
    }

    private static Span begin(Tracer tracer, String name, TraceContext parent) {
        return tracer.begin(name, Tracer.Kind.SERVER, parent, System.nanoTime());
    }

    @Test
    void theStandardVariablesConfigureItAndClosingFlushes() throws Exception {
        try (var collector = new Collector()) {
            try (Tracer tracer = open(
                    PLAIN,
                    Map.of(
                            ENDPOINT,
                            collector.endpoint() + "/",
                            "OTEL_EXPORTER_OTLP_HEADERS",
                            "Authorization=Basic%20a+b==, broken,bad=100%",
                            "OTEL_SERVICE_NAME",
                            "kitchen",
                            "OTEL_RESOURCE_ATTRIBUTES",
                            "host.name=a%2Cb"))) {
                begin(tracer, "work", null).end();
            }
            Map<String, String> attributes =
                    collector.await(spans -> !spans.isEmpty()).getFirst().attributes();
            assertEquals("kitchen", attributes.get("service.name"));
            assertEquals("1.2", attributes.get("service.version"));
            assertEquals("a,b", attributes.get("host.name"));
            assertEquals(List.of("Basic a+b=="), collector.headers.get("Authorization"));
        }
    }

    @Test
    void theCallersSamplingDecisionWinsOverThePercentage() throws Exception {
        try (var collector = new Collector();
                Tracer never = open(profile(collector.endpoint(), 0), Map.of());
                Tracer always = open(profile(collector.endpoint(), 100), Map.of())) {
            assertFalse(begin(never, "root", null).context().sampled());
            assertTrue(begin(never, "child", new TraceContext(1, 2, 3, true)).isRecording());
            assertFalse(begin(always, "child", new TraceContext(1, 2, 3, false)).isRecording());
        }
    }

    @ParameterizedTest
    @CsvSource({
        "OTEL_SDK_DISABLED, true",
        "OTEL_TRACES_EXPORTER, none",
        "OTEL_EXPORTER_OTLP_PROTOCOL, grpc",
        "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, collector:4317"
    })
    void anEnvironmentThatItCannotServeTurnsItOff(String name, String value) {
        assertNull(TraceExport.of(PLAIN, Role.NODE, NODE, "", Map.of(ENDPOINT, "http://127.0.0.1:1", name, value)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"localhost:4318", "http://", "http://user:secret@localhost:4318"})
    void aWrongEndpointInTheProfileIsRefused(String endpoint) {
        String message = assertThrows(ProfileException.class, () -> open(profile(endpoint, 100), Map.of()))
                .getMessage();
        assertTrue(message.contains("http://localhost:4318") && !message.contains("secret"), message);
    }

    @Test
    void aRefusingCollectorIsReportedAndSoIsItsReturn() throws Exception {
        try (var log = new CapturedLog();
                var collector = new Collector();
                Tracer tracer = open(profile(collector.endpoint(), 100), Map.of())) {
            collector.status = 401;
            begin(tracer, "lost", null).end();
            log.awaitLine("spans are dropped: .*status 401.*");
            collector.status = 200;
            begin(tracer, "taken", null).end();
            log.awaitLine(".* takes spans again");
        }
    }

    /** Far more spans end than the queue holds, while the collector never answers. */
    @Test
    void aSilentCollectorBlocksNothing() throws IOException {
        try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                Tracer tracer = open(profile("http://127.0.0.1:" + silent.getLocalPort(), 100), Map.of())) {
            for (int i = 0; i < 20_000; i++) {
                Span span = begin(tracer, "work", null);
                assertTrue(span.isRecording());
                span.end();
            }
        }
    }

    @Test
    void whileItIsOffItNeedsNoClassOfOpenTelemetry() throws Exception {
        var withoutSdk = new ClassLoader(getClass().getClassLoader()) {
            @Override
            protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
                if (name.startsWith("io.opentelemetry.")) {
                    throw new ClassNotFoundException(name);
                }
                if (!name.startsWith(Tracer.class.getPackageName())) {
                    return super.loadClass(name, resolve);
                }
                try (InputStream in = getParent().getResourceAsStream(name.replace('.', '/') + ".class")) {
                    byte[] bytes = in.readAllBytes();
                    return defineClass(name, bytes, 0, bytes.length);
                } catch (IOException unreadable) {
                    throw new ClassNotFoundException(name, unreadable);
                }
            }
        };
        Class<?> tracer = withoutSdk.loadClass(Tracer.class.getName());
        Method open = tracer.getMethod("open", Profile.class, Role.class, NodeId.class, String.class, Map.class);
        assertEquals(tracer.getField("OFF").get(null), open.invoke(null, PLAIN, Role.NODE, NODE, "", Map.of()));
        var failure = assertThrows(
                InvocationTargetException.class,
                () -> open.invoke(null, PLAIN, Role.NODE, NODE, "", Map.of(ENDPOINT, "http://127.0.0.1:1")));
        assertEquals(NoClassDefFoundError.class, failure.getCause().getClass());
    }
}
