package shoal.verticles.lan;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.StandardSocketOptions;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.xml.XMLConstants;
import javax.xml.parsers.DocumentBuilder;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.NodeList;
import org.xml.sax.SAXException;
import org.xml.sax.helpers.DefaultHandler;
import shoal.verticles.lan.MappingProtocol.Grant;

/**
 * UPnP's Internet Gateway Device, versions 1 and 2: finds the router's description by SSDP, and calls its WAN connection by SOAP.
 * Every URL must name the router's own address, so that no answer can turn a request to another host.
 */
final class Igd implements MappingProtocol {
    private static final int MAX_BODY_BYTES = 128 * 1024;
    private static final int MAX_SERVICES = 4;
    private static final int MAX_ATTEMPTS = 5;
    private static final int PORT_TAKEN = 718;

    /** The standard has 725 for this. Some routers say 402, "invalid arguments". */
    private static final Set<Integer> ONLY_PERMANENT_LEASES = Set.of(725, 402);

    private static final Pattern LOCATION = Pattern.compile("(?im)^location: *(\\S+)");
    private static final Pattern CONNECTION =
            Pattern.compile("urn:schemas-upnp-org:service:WAN(IP|PPP)Connection:[12]");

    private final Gateway gateway;
    private final int port;
    private @Nullable Service mapping;

    record Service(String type, URI control) {}

    private static final class Fault extends IOException {
        final int code;

        Fault(int code) {
            super(code == 606 ? "not allowed" : "error " + code);
            this.code = code;
        }
    }

    Igd(Gateway gateway, int port) {
        this.gateway = gateway;
        this.port = port;
    }

    @Override
    public String name() {
        return "UPnP";
    }

    /** Searches each time, because a router that was restarted often serves on another port. */
    @Override
    public Grant map(int wanted, Duration lifetime, Deadline deadline) throws IOException {
        IOException last = new IOException("the router offers no WAN connection");
        // A router may list connections that are not in use, such as PPP beside IP.
        for (Service service : describe(search(deadline), deadline)) {
            try {
                InetAddress outer = outerAddress(service, deadline);
                int granted = add(service, wanted, lifetime, deadline);
                mapping = service;
                return new Grant(outer, granted, lifetime);
            } catch (Fault | BehindAnotherException refused) {
                last = refused;
            }
        }
        throw last;
    }

    @Override
    public void unmap(Grant grant, Deadline deadline) throws IOException {
        if (mapping != null) {
            call(mapping, "DeletePortMapping", outerSide(grant.port()), deadline);
        }
    }

    private URI search(Deadline deadline) throws IOException {
        try (var socket = new DatagramSocket(0, gateway.own())) {
            NetworkInterface link = NetworkInterface.getByInetAddress(gateway.own());
            if (link != null) {
                socket.setOption(StandardSocketOptions.IP_MULTICAST_IF, link);
            }
            var questions = new ArrayList<DatagramPacket>();
            for (InetSocketAddress to : gateway.ssdp()) {
                for (int version = 2; version >= 1; version--) {
                    byte[] question =
                            ("M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\n"
                                            + "ST: urn:schemas-upnp-org:device:InternetGatewayDevice:" + version
                                            + "\r\n\r\n")
                                    .getBytes(StandardCharsets.US_ASCII);
                    questions.add(new DatagramPacket(question, question.length, to));
                }
            }
            ByteBuffer answer = Datagrams.ask(
                    gateway, socket, questions, each -> !location(each).isEmpty(), deadline);
            return atRouter(null, location(answer));
        }
    }

    /** Empty unless the answer is a gateway's: some routers also answer for their media server. */
    static String location(ByteBuffer answer) {
        String text = StandardCharsets.ISO_8859_1.decode(answer.duplicate()).toString();
        Matcher location = LOCATION.matcher(text);
        return text.contains("InternetGatewayDevice") && location.find() ? location.group(1) : "";
    }

    URI atRouter(@Nullable URI base, String reference) throws IOException {
        try {
            URI url = base == null ? new URI(reference) : base.resolve(new URI(reference));
            if ("http".equalsIgnoreCase(url.getScheme())
                    && gateway.router().getHostAddress().equals(url.getHost())
                    && url.getUserInfo() == null
                    && url.getPort() <= 65_535) {
                return url;
            }
        } catch (URISyntaxException malformed) {
            throw new IOException("the router names a malformed URL", malformed);
        }
        throw new IOException("the router names a URL that is not its own");
    }

    private List<Service> describe(URI location, Deadline deadline) throws IOException {
        HttpResponse<byte[]> answer = send(HttpRequest.newBuilder(location).build(), deadline);
        if (answer.statusCode() != 200) {
            throw new IOException("HTTP status " + answer.statusCode());
        }
        return services(location, answer.body());
    }

    List<Service> services(URI location, byte[] description) throws IOException {
        Element root = parse(description);
        URI base = atRouter(location, text(root, "URLBase").isEmpty() ? location.toString() : text(root, "URLBase"));
        var services = new ArrayList<Service>();
        NodeList all = root.getElementsByTagNameNS("*", "service");
        for (int i = 0; i < all.getLength() && services.size() < MAX_SERVICES; i++) {
            var service = (Element) all.item(i);
            String type = text(service, "serviceType");
            if (CONNECTION.matcher(type).matches()) {
                services.add(new Service(type, atRouter(base, text(service, "controlURL"))));
            }
        }
        return services;
    }

    private InetAddress outerAddress(Service service, Deadline deadline) throws IOException {
        String text = text(call(service, "GetExternalIPAddress", "", deadline), "NewExternalIPAddress");
        try {
            InetAddress outer = Inet4Address.ofLiteral(text);
            MappingProtocol.requirePublic(gateway, outer);
            return outer;
        } catch (IllegalArgumentException noAddress) {
            // miniupnpd names no address where its own is a private one.
            throw new BehindAnotherException(gateway, "not told");
        }
    }

    private int add(Service service, int wanted, Duration lifetime, Deadline deadline) throws IOException {
        int outer = wanted;
        long seconds = lifetime.toSeconds();
        for (int attempt = 1; ; attempt++) {
            try {
                call(
                        service,
                        "AddPortMapping",
                        outerSide(outer) + "<NewInternalPort>" + port + "</NewInternalPort><NewInternalClient>"
                                + gateway.own().getHostAddress() + "</NewInternalClient><NewEnabled>1</NewEnabled>"
                                + "<NewPortMappingDescription>Shoal</NewPortMappingDescription><NewLeaseDuration>"
                                + seconds + "</NewLeaseDuration>",
                        deadline);
                return outer;
            } catch (Fault fault) {
                if (attempt < MAX_ATTEMPTS && fault.code == PORT_TAKEN) {
                    outer = ThreadLocalRandom.current().nextInt(49_152, 65_536);
                } else if (seconds != 0 && ONLY_PERMANENT_LEASES.contains(fault.code)) {
                    seconds = 0;
                } else {
                    throw fault;
                }
            }
        }
    }

    private static String outerSide(int port) {
        return "<NewRemoteHost></NewRemoteHost><NewExternalPort>" + port
                + "</NewExternalPort><NewProtocol>UDP</NewProtocol>";
    }

    private Element call(Service service, String action, String arguments, Deadline deadline) throws IOException {
        String body = "<?xml version=\"1.0\"?><s:Envelope xmlns:s=\"http://schemas.xmlsoap.org/soap/envelope/\""
                + " s:encodingStyle=\"http://schemas.xmlsoap.org/soap/encoding/\"><s:Body><u:" + action + " xmlns:u=\""
                + service.type() + "\">" + arguments + "</u:" + action + "></s:Body></s:Envelope>";
        HttpResponse<byte[]> answer = send(
                HttpRequest.newBuilder(service.control())
                        .header("Content-Type", "text/xml; charset=\"utf-8\"")
                        .header("SOAPAction", "\"" + service.type() + "#" + action + "\"")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build(),
                deadline);
        if (answer.statusCode() == 200) {
            return parse(answer.body());
        }
        String code = answer.statusCode() == 500 ? text(parse(answer.body()), "errorCode") : "";
        throw code.matches("\\d{1,4}")
                ? new Fault(Integer.parseInt(code))
                : new IOException("HTTP status " + answer.statusCode());
    }

    /** The deadline covers the body too, which a request's own timeout does not. */
    private HttpResponse<byte[]> send(HttpRequest request, Deadline deadline) throws IOException {
        HttpClient client = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .proxy(HttpClient.Builder.NO_PROXY)
                .followRedirects(HttpClient.Redirect.NEVER)
                .localAddress(gateway.own())
                .build();
        try {
            return client.sendAsync(
                            request,
                            HttpResponse.BodyHandlers.limiting(HttpResponse.BodyHandlers.ofByteArray(), MAX_BODY_BYTES))
                    .get(deadline.millisLeft(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException silence) {
            throw new Datagrams.NoAnswerException();
        } catch (ExecutionException failed) {
            throw new IOException("the router's HTTP answer is broken or too long", failed);
        } catch (InterruptedException interrupted) {
            throw Deadline.interrupted();
        } finally {
            client.shutdownNow();
        }
    }

    private static Element parse(byte[] xml) throws IOException {
        try {
            DocumentBuilderFactory factory = DocumentBuilderFactory.newDefaultNSInstance();
            factory.setFeature(XMLConstants.FEATURE_SECURE_PROCESSING, true);
            factory.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
            factory.setAttribute("jdk.xml.maxElementDepth", "32");
            DocumentBuilder builder = factory.newDocumentBuilder();
            builder.setErrorHandler(new DefaultHandler()); // The parser's own handler prints to the terminal.
            return builder.parse(new ByteArrayInputStream(xml)).getDocumentElement();
        } catch (SAXException | IOException malformed) {
            throw new IOException("the router's XML is malformed", malformed);
        } catch (ParserConfigurationException unsupported) {
            throw new IllegalStateException(unsupported);
        }
    }

    private static String text(Element parent, String name) {
        Node first = parent.getElementsByTagNameNS("*", name).item(0);
        return first == null ? "" : first.getTextContent().strip();
    }
}
