package shoal.verticles.tracker;

import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import shoal.codec.base.Hash160;
import shoal.codec.base.MalformedException;
import shoal.core.tracker.AnnounceEvent;
import shoal.core.tracker.Tracker;
import shoal.verticles.config.Profile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates between WebTorrent's tracker messages on one socket and the {@link Tracker}. */
final class WebTorrentProtocol implements JsonSocket.Protocol {
    private static final int MAX_SDP_LENGTH = 16_384;
    private static final int MAX_WORD_LENGTH = 64;
    private static final Pattern SDP = Pattern.compile("(?s)v=0\\r?\\n.*\\nm=.*");

    private final JsonSocket socket;
    private final Tracker.Client client;
    private final Consumer<Tracker.Input> tracker;
    private final Profile.Tracker settings;

    WebTorrentProtocol(
            JsonSocket socket, Tracker.Client client, Consumer<Tracker.Input> tracker, Profile.Tracker settings) {
        this.socket = socket;
        this.client = client;
        this.tracker = tracker;
        this.settings = settings;
    }

    @Override
    public void take(JsonNode message) {
        tracker.accept(
                switch (JsonSocket.text(message, "action", MAX_WORD_LENGTH)) {
                    case "announce" -> message.hasNonNull("answer") ? answer(message) : announce(message);
                    case "scrape" -> scrape(message.path("info_hash"));
                    default -> throw new MalformedException("action must be announce or scrape");
                });
    }

    private Tracker.Input announce(JsonNode message) {
        JsonNode offers = message.path("offers");
        if (message.hasNonNull("offers") && !offers.isArray()) {
            throw new MalformedException("offers must be a list");
        }
        JsonNode event = message.path("event");
        JsonNode left = message.path("left"); // It is null while a leecher has only a magnet link.
        return new Tracker.Announce(
                client,
                id("info_hash", message.path("info_hash")),
                id("peer_id", message.path("peer_id")),
                AnnounceEvent.parse(event.isString() ? event.asString() : ""),
                left.isNumber() && left.asDouble(1) == 0,
                0,
                0,
                offers.valueStream()
                        .map(each -> new Tracker.Offer(
                                JsonSocket.text(each, "offer_id", MAX_WORD_LENGTH), sdp(each, "offer")))
                        .toList());
    }

    private Tracker.Input answer(JsonNode message) {
        return new Tracker.Answer(
                client,
                id("info_hash", message.path("info_hash")),
                id("peer_id", message.path("peer_id")),
                id("to_peer_id", message.path("to_peer_id")),
                JsonSocket.text(message, "offer_id", MAX_WORD_LENGTH),
                sdp(message, "answer"));
    }

    private Tracker.Input scrape(JsonNode named) {
        List<JsonNode> all =
                named.isString() ? List.of(named) : named.valueStream().toList();
        return new Tracker.Scrape(
                client, all.stream().map(each -> id("info_hash", each)).toList());
    }

    private static Hash160 id(String key, JsonNode value) {
        if (!value.isString()) {
            throw new MalformedException(key + " is missing or no string");
        }
        try {
            return Hash160.ofLatin1(value.asString());
        } catch (MalformedException wrong) {
            throw new MalformedException(
                    key + ": " + wrong.getMessage() + "; send one character a byte, not hexadecimal digits");
        }
    }

    /** @param type offer or answer, which is also the key */
    private static String sdp(JsonNode parent, String type) {
        JsonNode description = parent.path(type);
        if (!type.equals(description.path("type").stringValue(""))) {
            throw new MalformedException(type + " must be an object with type \"" + type + "\" and sdp");
        }
        String sdp = JsonSocket.text(description, "sdp", MAX_SDP_LENGTH);
        if (!SDP.matcher(sdp).matches()) {
            throw new MalformedException(
                    "the " + type + "'s sdp is no session description: it must begin with v=0 and have an m= line");
        }
        return sdp;
    }

    /** Clients drop a failure that lacks their info-hash, and hang up on an unknown action. */
    @Override
    public void refuse(JsonNode message, String reason) {
        ObjectNode failure = JsonSocket.object()
                .put("action", message.path("action").stringValue("").equals("scrape") ? "scrape" : "announce")
                .put("failure reason", reason);
        String infoHash = message.path("info_hash").stringValue("");
        socket.send(
                infoHash.isEmpty() || infoHash.length() > MAX_WORD_LENGTH
                        ? failure
                        : failure.put("info_hash", infoHash));
    }

    @Override
    public void closed() {
        tracker.accept(new Tracker.Closed(client));
    }

    void tell(Tracker.Effect effect) {
        JsonNode message = switch (effect) {
            case Tracker.Announced announced ->
                about(announced.infoHash())
                        .put("interval", settings.intervalSeconds())
                        .put("min interval", settings.shortestIntervalSeconds())
                        .put("complete", announced.counts().complete())
                        .put("incomplete", announced.counts().incomplete());
            case Tracker.Offered(var _, Hash160 infoHash, Hash160 from, Tracker.Offer offer) ->
                described(about(infoHash), from, offer.id(), "offer", offer.sdp());
            case Tracker.Answered(var _, Tracker.Answer answer) ->
                described(about(answer.infoHash()), answer.peerId(), answer.offerId(), "answer", answer.sdp());
            case Tracker.Undelivered gone ->
                about(gone.infoHash()).put("warning message", "the peer in to_peer_id has left");
            case Tracker.Scraped scraped -> files(scraped);
            case Tracker.Refused(var _, Hash160 infoHash, String reason) ->
                (infoHash == null ? JsonSocket.object().put("action", "scrape") : about(infoHash))
                        .put("failure reason", reason);
        };
        if (effect instanceof Tracker.Offered || effect instanceof Tracker.Answered) {
            socket.pass(message);
        } else {
            socket.send(message);
        }
    }

    private static ObjectNode about(Hash160 infoHash) {
        return JsonSocket.object().put("action", "announce").put("info_hash", infoHash.toLatin1());
    }

    private static ObjectNode described(ObjectNode message, Hash160 from, String offerId, String type, String sdp) {
        message.put("peer_id", from.toLatin1())
                .put("offer_id", offerId)
                .putObject(type)
                .put("type", type)
                .put("sdp", sdp);
        return message;
    }

    private static ObjectNode files(Tracker.Scraped scraped) {
        ObjectNode message = JsonSocket.object().put("action", "scrape");
        ObjectNode files = message.putObject("files");
        scraped.files()
                .forEach((infoHash, counts) -> files.putObject(infoHash.toLatin1())
                        .put("complete", counts.complete())
                        .put("incomplete", counts.incomplete())
                        .put("downloaded", counts.downloaded()));
        return message;
    }
}
