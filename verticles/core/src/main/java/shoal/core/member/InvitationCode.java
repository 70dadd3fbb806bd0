package shoal.core.member;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;

/**
 * What a person types to join: whose swarm it is, a secret ticket, and where to ask. The signed {@link Invitation} stays with the
 * owner, since its signature alone would triple the length. No message and no {@link #toString} holds any of the ticket.
 *
 * @param owner the first bytes of the owner's id; the joiner shows the ticket only to a key that has them
 */
public record InvitationCode(ByteBuffer owner, ByteBuffer ticket, List<Endpoint> addresses, List<Endpoint> relays) {
    public static final int OWNER_BYTES = 10;
    public static final int TICKET_BYTES = MembershipFrame.Redeem.TICKET_BYTES;
    public static final int USUAL_PORT = 51820;

    private static final Pattern START =
            Pattern.compile("(?s)[^a-z0-9]*(?:(?:shoal\\s+)?join\\s+)?sh([0-9]{1,2}|[li])[\\p{Pd}\\p{Z}\\s\u2212](.*)");
    private static final Pattern ANYWHERE = Pattern.compile("(?i)\\bsh[0-9]{1,2}(-[a-z0-9]{1,5}){3,}");
    private static final Pattern IPV4 =
            Pattern.compile("((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(?!$)|$)){4}");
    private static final int RELAY = 1;
    private static final int NAMED = 2;
    private static final int OWN_PORT = 4;

    public InvitationCode {
        Bounds.requireRange("owner bytes", owner.remaining(), OWNER_BYTES, OWNER_BYTES);
        Bounds.requireRange("ticket bytes", ticket.remaining(), TICKET_BYTES, TICKET_BYTES);
        addresses = MemberFieldCodec.bounded(addresses);
        relays = MemberFieldCodec.bounded(relays);
    }

    public static ByteBuffer prefixOf(NodeId owner) {
        return ByteBuffer.wrap(Arrays.copyOf(owner.hash().toBytes(), OWNER_BYTES));
    }

    public boolean isOf(NodeId candidate) {
        return owner.equals(prefixOf(candidate));
    }

    /** Whether the text begins as a code of any version does. */
    public static boolean isMeant(String typed) {
        return START.matcher(typed.toLowerCase(Locale.ROOT)).matches();
    }

    /** The message without the codes in it. */
    public static String redact(String message) {
        return ANYWHERE.matcher(message).replaceAll("sh1-…");
    }

    /** @throws MalformedException if it is no code, mistyped, or of another version */
    public static InvitationCode parse(String typed) {
        Matcher start = START.matcher(typed.toLowerCase(Locale.ROOT));
        if (!start.matches()) {
            throw new MalformedException(
                    "that is no invitation: one begins with sh1-. The swarm's owner gets one from: shoal invite");
        }
        if (!start.group(1).matches("[1li]")) {
            throw new MalformedException("the invitation is of version " + start.group(1)
                    + ", and this Shoal reads version 1. Update Shoal on this machine.");
        }
        byte[] bytes = CodeText.read(start.group(2).replaceFirst("[^a-z0-9]+$", ""));
        if (bytes == null) {
            throw new MalformedException(
                    "the invitation is mistyped or cut short: its check characters do not fit. Compare it with the original, group by group.");
        }
        try {
            return read(new ByteCursor(bytes));
        } catch (MalformedException | IllegalArgumentException unreadable) {
            throw new MalformedException(
                    "the invitation holds no address that this Shoal can read. Ask for another: shoal invite");
        }
    }

    private static InvitationCode read(ByteCursor in) {
        ByteBuffer owner = ByteBuffer.wrap(in.readBytes("owner", OWNER_BYTES));
        ByteBuffer ticket = ByteBuffer.wrap(in.readBytes("ticket", TICKET_BYTES));
        var addresses = new ArrayList<Endpoint>();
        var relays = new ArrayList<Endpoint>();
        while (in.remaining() > 0) {
            int flags = (int) in.readVarint("flags", 0, RELAY | NAMED | OWN_PORT);
            String host = (flags & NAMED) != 0
                    ? in.readText("host", Endpoint.MAX_HOST_BYTES)
                    : Stream.generate(() -> String.valueOf(in.readUnsignedByte("host")))
                            .limit(4)
                            .collect(Collectors.joining("."));
            ((flags & RELAY) != 0 ? relays : addresses)
                    .add(new Endpoint(host, (flags & OWN_PORT) != 0 ? in.readUnsignedShort("port") : USUAL_PORT));
        }
        return new InvitationCode(owner, ticket, addresses, relays);
    }

    /** The code itself, for the owner's eyes. */
    public String text() {
        var out = new ByteWriter().putBytes(owner).putBytes(ticket);
        addresses.forEach(address -> put(out, address, 0));
        relays.forEach(relay -> put(out, relay, RELAY));
        return "sh1-" + CodeText.write(out.toBytes());
    }

    private static void put(ByteWriter out, Endpoint address, int kind) {
        boolean numeric = IPV4.matcher(address.host()).matches();
        out.putVarint(kind | (numeric ? 0 : NAMED) | (address.port() == USUAL_PORT ? 0 : OWN_PORT));
        if (numeric) {
            Stream.of(address.host().split("\\.")).forEach(part -> out.putByte(Integer.parseInt(part)));
        } else {
            out.putText(address.host());
        }
        if (address.port() != USUAL_PORT) {
            out.putShort(address.port());
        }
    }

    @Override
    public String toString() {
        return "an invitation";
    }
}
