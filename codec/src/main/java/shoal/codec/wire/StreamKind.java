package shoal.codec.wire;

import shoal.codec.base.MalformedException;

/** What a stream is for: the varint it opens with. Each kind has one verticle that takes its streams. */
public enum StreamKind {
    /** Hello and welcome; the first stream of every connection. */
    CONTROL(0),
    /** Kademlia's questions, one a stream. */
    DHT(1),
    /** File lists, metadata, pieces; many questions on one stream, answered in order. */
    PIECES(2),
    /** Token ids and activations from stage to stage, sampled tokens to the coordinator; one way. */
    STAGE(3),
    /** A program asks the coordinator for text; the answer streams back. */
    GENERATE(4),
    /** A file is uploaded, piece by piece, by an authorised key. */
    PUSH(5),
    /** Heartbeats between a coordinator and the machines that it gives work to; a machine's owner sends it to rest. */
    WATCH(6),
    /** A coordinator that stands by hears which answers are under way at the one that works. */
    JOURNAL(7),
    /** A coordinator hands a program's HTTP request on to another one, whose model is asked for. */
    PROXY(8),
    /** A machine asks another one whether its TCP port can be reached from there. */
    REACH(9),
    /** A coordinator has a node turn one picture into vectors. */
    PICTURE(10),
    /** One envelope and its reply, where the clustered event bus does not reach. */
    COMMAND(11),
    /** Invitations, the roster of a swarm, and its owner's orders. */
    MEMBERS(12),
    /** A machine stays reachable through a relay, and looks for a direct path. */
    RELAY(13),
    /** Sleeping machines are woken for a request. */
    WAKE(14),
    /** Nodes tell which experts they hold, hand them out, and compute them for each other. */
    EXPERTS(15),
    /** A coordinator has nodes find, lend, restore and keep the state of a prompt's beginning. */
    PREFIX(16),
    /** A coordinator has stages sign their work and other nodes recompute it; one question a stream. */
    AUDIT(17),
    /** A machine has another one prefill a prompt, and gets its keys and values. */
    PREFILL(18),
    /** A coordinator forms tensor-parallel groups, and their leaders invite the helpers; one question a stream. */
    GROUP(19),
    /** Two members compare their lists of models, and tell what their disks hold; one question a stream. */
    MODELS(20),
    /** A machine tells another one how urgent its work is, for as long as it has some; one way. */
    WORK(21);

    private final int number;

    StreamKind(int number) {
        this.number = number;
    }

    public int number() {
        return number;
    }

    /** @throws MalformedException for a number that no kind has */
    public static StreamKind ofNumber(long number) {
        for (StreamKind kind : values()) {
            if (kind.number == number) {
                return kind;
            }
        }
        throw new MalformedException("stream kind is " + number + ", allowed 0.." + (values().length - 1));
    }
}
