package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.spec.ECGenParameterSpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.base.Varint;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

class FrameTest {
    private static final KeyPair KEYS = keys();
    private static final Hash256 HASH = Hash256.sha256("content".getBytes());
    private static final Contact CONTACT = new Contact(
            NodeId.ofPublicKey(KEYS.getPublic().getEncoded()),
            List.of(new Endpoint("127.0.0.1", 51820), new Endpoint("fe80::1", 4001)));

    private static final Sampling FULL_SAMPLING = new Sampling(
            0.8f,
            40,
            0.95f,
            0.05f,
            0.9f,
            new Sampling.Penalties(-1, 1.1f, 0.25f, -0.5f),
            new Sampling.Dry(0.8f, 1.75f, 3, 512, List.of("\n", "。")),
            new Sampling.Xtc(0.5f, 0.1f),
            new Sampling.Mirostat(5, 0.1f),
            List.of(new Sampling.Bias(7, -1.5f), new Sampling.Bias(70_000, Float.NEGATIVE_INFINITY)),
            "root ::= \"a\"+",
            null,
            5,
            -1);

    private static final BatchHead HEAD = new BatchHead(
            -7, new Epoch(2), 3, 0, 5, List.of(new Slice(5, 511, 3, true), new Slice(-5, 16, 1, false, List.of(), 9)));

    private static final BatchHead DRAFTED =
            new BatchHead(-7, new Epoch(2), 3, 1, 5, List.of(new Slice(5, 511, 3, true, List.of(70_000, 9), 0)));

    /** One frame of every type. */
    static List<Frame> frames() {
        return List.of(
                new ConnectionFrame.Hello(
                        "shoal 0.1.0", Role.NODE, "llama", CONTACT.endpoints(), HASH, Introduction.NONE),
                new ConnectionFrame.Welcome(
                        "shoal 0.1.0",
                        Role.RENDEZVOUS,
                        "llama",
                        CONTACT.endpoints(),
                        new Endpoint("::1", 9),
                        List.of(new Endpoint("127.0.0.1", 5701)),
                        HASH,
                        Introduction.NONE),
                new ConnectionFrame.Refused(ErrorCode.CLUSTER, "this rendezvous serves 'a', not 'b'"),
                new DhtFrame.Ping(),
                new DhtFrame.Pong(),
                new DhtFrame.FindNode(HASH),
                new DhtFrame.Nodes(List.of(CONTACT, CONTACT)),
                new DhtFrame.FindProviders(HASH),
                new DhtFrame.Providers(List.of(signed()), List.of(CONTACT)),
                new DhtFrame.AddProvider(signed()),
                new DhtFrame.ProviderAdded(true),
                new PieceFrame.ListFiles(),
                new PieceFrame.FileList(List.of(new FileEntry(HASH, Hash256.ZERO, "shard-0.gguf", 515_931_456))),
                new PieceFrame.RequestMetadata(HASH),
                new PieceFrame.Metadata(buffer(100), buffer(64)),
                new PieceFrame.Follow(HASH),
                new PieceFrame.Holding(HASH, buffer(9)),
                new PieceFrame.Have(HASH, 60_000, 3),
                new PieceFrame.RequestPiece(HASH, 123_456_789_012L, 4),
                new PieceFrame.PieceData(HASH, 8, buffer(16_384)),
                new PieceFrame.PieceRefused(HASH, 8, ErrorCode.BUSY),
                new PieceFrame.CancelRequest(HASH, 8, 4),
                new PieceFrame.Placed(HASH, 60_000, 3),
                new PieceFrame.Followers(HASH, List.of(CONTACT)),
                new BatchFrame.TokenBatch(HEAD, List.of(1, 31_999, 128_255, 7)),
                new BatchFrame.Activation(
                        new BatchHead(Long.MIN_VALUE, new Epoch(1), -1, 2, 5, HEAD.slices()),
                        ActivationType.F16,
                        8,
                        List.of(0, 4095, 4096, 123_456_789),
                        buffer(64)),
                new BatchFrame.Activation(DRAFTED, ActivationType.F16, 8, List.of(), buffer(48)),
                new BatchFrame.Activation(HEAD.next(), ActivationType.Q8_0, 64, List.of(), buffer(4 * 68)),
                new BatchFrame.TokensSampled(-7, Epoch.FIRST, 78, List.of(521), List.of()),
                new BatchFrame.TokensSampled(
                        5,
                        Epoch.FIRST,
                        78,
                        List.of(1000, Integer.MAX_VALUE),
                        Collections.nCopies(
                                BatchFrame.TokensSampled.MAX_TOKENS,
                                new SessionToken(
                                        5,
                                        78,
                                        521,
                                        -0.25f,
                                        Collections.nCopies(
                                                Sampling.MAX_LOGPROBS,
                                                new TokenLogprob(Integer.MAX_VALUE, Float.NEGATIVE_INFINITY)),
                                        new SamplingState(9.5f)))),
                new BatchFrame.OpenSequence(5, Epoch.FIRST, 3, -5, 4096, SamplingState.START, FULL_SAMPLING),
                new BatchFrame.SequenceTokens(5, Epoch.FIRST, 3, -5, 4096, List.of(1, 70_000)),
                new BatchFrame.Replay(new BatchHead(5, Epoch.FIRST, 9, 1, 3, HEAD.slices())),
                new BatchFrame.Replay(new BatchHead(
                        5, Epoch.FIRST, 9, 1, 3, List.of(new Slice(5, 32, 1, false, List.of(), 0, true)))),
                new KvCacheFrame.KeyValues(5, HASH, new LayerRange(3, 7), -5, 32, 16, "lanes-16", buffer(1000)),
                new KvCacheFrame.CopyTo(5, new Epoch(3), 1, CONTACT),
                new KvCacheFrame.CopyTo(5, new Epoch(3), 1, null),
                new BatchFrame.Barrier(5, new Epoch(3), 2, -7),
                new BatchFrame.Computing(5, new Epoch(3)),
                new KvCacheFrame.CopySlice(buffer(1000)),
                new KvCacheFrame.SliceTaken(),
                new BatchFrame.ExportSpans(5, -9, new TraceContext(-1, 2, -3, true), true),
                new ProxyFrame.ProxiedTrace(new TraceContext(0, 2, 3, false)),
                new ExpertFrame.ExpertWish(5, new Epoch(3), 2, List.of(new ExpertId(3, 700)), -7),
                new ExpertFrame.ExpertReport(
                        5,
                        new Epoch(3),
                        2,
                        new ExpertCounts(1, 2, 3, 4, 5, 6, 7, 8, 9, 1L << 40),
                        List.of(-1L),
                        7,
                        List.of(new ExpertUse(new ExpertId(3, 700), 12))),
                new BatchFrame.TokenBatch(
                        new BatchHead(
                                5,
                                new Epoch(3),
                                9,
                                0,
                                2,
                                List.of(new Slice(8, 40, 2, true, List.of(Slice.HIDDEN), 0, false, List.of(), 0, 5))),
                        List.of(3, 4)),
                new KvCacheFrame.SnapshotPart(
                        5, HASH, new LayerRange(3, 7), -5, 256, 3L << 30, 5L << 29, "lanes-16", buffer(1000)),
                new BatchFrame.TokenBatch(
                        new BatchHead(
                                5,
                                Epoch.FIRST,
                                9,
                                0,
                                3,
                                List.of(new Slice(5, 32, 1, true)
                                        .withDraft(List.of(8), 2)
                                        .withSnapshots(List.of(16, 33)))),
                        List.of(7, 8)),
                new BatchFrame.TokensSampled(
                        5, Epoch.FIRST, 9, List.of(), List.of(), List.of(new DraftedTokens(5, List.of(1, 2)))),
                new EmbeddingFrame.Embed(
                        new TextBatchHead(5, new Epoch(3), 9, 0, List.of(2, 70), 0, false), buffer(288)),
                new EmbeddingFrame.Embed(new TextBatchHead(5, new Epoch(3), 9, 1, List.of(2), 512, true), buffer(256)),
                new EmbeddingFrame.Embedded(5, new Epoch(3), 9, buffer(128)),
                new EmbeddingFrame.EmbedFailed(5, new Epoch(3), 9, ErrorCode.CONTEXT, "too long"),
                new BatchFrame.Release(5, 9, List.of(1L, -1L)),
                new BatchFrame.StageFailed(
                        5, Epoch.FIRST, 9, List.of(7L), ErrorCode.CONTEXT, "513 tokens, the context has 512"),
                new GenerationFrame.Generate("Once upon a time 🐟", 48, new Sampling(0.8f, 40, 0.95f, 0.05f, -1)),
                new GenerationFrame.Generate("Once", 48, FULL_SAMPLING, List.of("\n\n", "END")),
                new GenerationFrame.GenerationStarted(
                        List.of(1, 2, 3), List.of(new StageEntry(CONTACT.id(), new LayerRange(0, 7)))),
                new GenerationFrame.GeneratedToken(
                        521, " You", -1.5f, List.of(new TokenLogprob(521, -0.5f)), List.of(buffer(4), buffer(0))),
                new GenerationFrame.GeneratedToken(521, "", -1.5f, List.of(), List.of()),
                new GenerationFrame.GenerationDone(StopReason.EOS, "", 12_345, 999_999, true),
                new GenerationFrame.AskPlan(GenerationFrame.AskPlan.AS_CONFIGURED),
                new GenerationFrame.AskPlan(GenerationFrame.AskPlan.MAX_SEQUENCES),
                new GenerationFrame.Plan("{}"),
                new GenerationFrame.AskSampling(),
                new GenerationFrame.SamplingDefaults(new SamplingValues(
                        Map.of(SamplingValues.Setting.TEMP, 0.5f, SamplingValues.Setting.TOP_K, 20f))),
                new LivenessFrame.Beat(new Epoch(3), Integer.MAX_VALUE),
                new LivenessFrame.BeatBack(7, new Epoch(3), Availability.LEAVING, 65_535),
                new LivenessFrame.Relieved(new Epoch(4)),
                new LivenessFrame.Rest(true),
                new LivenessFrame.Rested(Availability.RESTING, false),
                new GenerationFrame.AskWaiting(),
                new GenerationFrame.Waiting("no node is left"),
                new GenerationFrame.AskState(),
                new GenerationFrame.StateReport(Hash256.ZERO, CoordinatorState.RECOVERING, "a node is lost"),
                new GenerationFrame.Resume(new Progress(
                        List.of(new ChosenToken(5, -1, List.of(), new SamplingState(3))),
                        new Provenance("cpu", false),
                        2)),
                new GenerationFrame.TokenContext(new Provenance("cpu", true), new SamplingState(3)),
                new LivenessFrame.AskLease(Hash256.ZERO, new LeaseClaim(3, 2, true, CONTACT.id())),
                new LivenessFrame.Lease(CONTACT.id(), 2, true, 40, 1),
                new ProxyFrame.ProxiedMessage(buffer(20)),
                new MembershipFrame.Envelope("{}"),
                new MembershipFrame.Redeem(buffer(10), "attic", 1L << 40, false, CONTACT.endpoints()),
                new MembershipFrame.Admitted(buffer(200), new MembershipFrame.RosterNews(buffer(300), 1_800_000_000)),
                new MembershipFrame.RosterNews(buffer(300), 0),
                new MembershipFrame.Models(Hash256.sha256(new byte[1]), buffer(9)),
                new MembershipFrame.Order("{}"),
                new MembershipFrame.ModelReport(buffer(9)),
                new BatchFrame.Audit(buffer(9)),
                new GenerationFrame.WantReceipt(),
                new GenerationFrame.Receipt("{}"),
                new ConnectionFrame.RelayRegister(HASH),
                new ConnectionFrame.RelayRegistered(-7, HASH),
                new ConnectionFrame.RelayCheck(9, true),
                new ConnectionFrame.RelayChecking(40_000),
                new ConnectionFrame.RelayChecked(new Endpoint("203.0.113.11", 7000)),
                new ConnectionFrame.PathOffer(HASH, Hash256.ZERO, List.of(new Endpoint("10.0.0.5", 7000)), List.of()),
                new ConnectionFrame.PunchAt(1_000_000_000),
                new LivenessFrame.AskWakeOffer(),
                new LivenessFrame.WakeOffer(0xfe0102030405L, 0xc0a80100, 24),
                new LivenessFrame.WakeNeighbour(new LivenessFrame.WakeOffer(1, 0x0a000000, 8)),
                new LivenessFrame.WakeDone(true),
                new LivenessFrame.NeedNodes(),
                new KvCacheFrame.Prefix(buffer(9)),
                new KvCacheFrame.Prefill(buffer(9)),
                new BatchFrame.Group(buffer(9)),
                new MembershipFrame.Delivery(buffer(9)),
                new MembershipFrame.Records(buffer(9)),
                new PieceFrame.Work(Set.of(Urgency.NOW, Urgency.COPY)),
                new LivenessFrame.WakingNodes("the swarm wakes"),
                new ConnectionFrame.DialBack(new Endpoint("10.0.0.5", 5801)),
                new ConnectionFrame.DialedBack("refused", new Endpoint("10.0.0.1", 5801)),
                new ExpertFrame.FollowExperts(HASH, 65_536),
                new ExpertFrame.ExpertsHeld(
                        "sums", ByteBuffer.wrap(new byte[] {5}), ByteBuffer.wrap(new byte[] {15, 1})),
                new ExpertFrame.RequestExpert(HASH, 3, 7),
                new ExpertFrame.ExpertData(true, ByteBuffer.allocate(3)),
                new ExpertFrame.RunExpert(9, 3, 7, ByteBuffer.allocate(8)),
                new ExpertFrame.ExpertResult(9, ByteBuffer.allocate(8)),
                new EmbeddingFrame.EncodePicture(
                        new FileEntry(HASH, HASH, "mmproj.gguf", 9), 2, 1, ByteBuffer.allocate(6)),
                new EmbeddingFrame.PictureVectors(ByteBuffer.allocate(8)),
                new EmbeddingFrame.PictureRows(7, new Epoch(2), 3, 4, 5, ByteBuffer.allocate(40)),
                new JournalFrame.FollowJournal(HASH),
                new JournalFrame.JournalOpened(70_000),
                new JournalFrame.JournalPlaced("lanes-16", List.of(new StageEntry(CONTACT.id(), new LayerRange(0, 7)))),
                new JournalFrame.JournalBegun(
                        "cmpl-1",
                        "{}",
                        "127.0.0.1",
                        List.of(1, 70_000),
                        48,
                        FULL_SAMPLING,
                        List.of("END"),
                        true,
                        "NONE",
                        "{}"),
                new JournalFrame.JournalToken(
                        "cmpl-1", 521, -1.5f, List.of(new TokenLogprob(521, -0.5f)), new SamplingState(9)),
                new JournalFrame.JournalEnded("cmpl-1", true, StopReason.STOP),
                new JournalFrame.JournalHeard(1 << 30),
                new ProxyFrame.ProxiedAsk("POST", "/v1/completions", "7", "192.168.1.9", buffer(100)),
                new ProxyFrame.ProxiedHead(200, "text/event-stream"),
                new ProxyFrame.ProxiedBytes(buffer(1000)));
    }

    @Test
    void theListHasEveryType() {
        var seen = EnumSet.noneOf(FrameType.class);
        frames().forEach(frame -> seen.add(frame.type()));
        assertEquals(EnumSet.allOf(FrameType.class), seen);
        int records = Stream.of(Frame.class.getPermittedSubclasses())
                .mapToInt(family -> family.getPermittedSubclasses().length)
                .sum();
        assertEquals(records, seen.size(), "a record has no row in FrameType");
    }

    @ParameterizedTest
    @MethodSource("frames")
    void comesBackAsItWas(Frame frame) {
        byte[] bytes = FrameEncoder.toBytes(frame);
        assertEquals(List.of(frame), decode(kindOf(frame), bytes, bytes.length));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 7, 1000})
    void doesNotCareHowTheBytesAreCut(int step) {
        for (Frame frame : frames()) {
            byte[] one = FrameEncoder.toBytes(frame);
            byte[] twice = Arrays.copyOf(one, 2 * one.length);
            System.arraycopy(one, 0, twice, one.length, one.length);
            assertEquals(List.of(frame, frame), decode(kindOf(frame), twice, step));
        }
    }

    @ParameterizedTest
    @MethodSource("frames")
    void aFrameOnTheWrongStreamIsRefused(Frame frame) {
        for (StreamKind kind : StreamKind.values()) {
            if (!frame.type().isAllowedOn(kind)) {
                byte[] bytes = FrameEncoder.toBytes(frame);
                assertThrows(MalformedException.class, () -> decode(kind, bytes, bytes.length));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void damagedFramesAreMalformedAndNothingElse(long seed) {
        var random = new Random(seed);
        for (Frame frame : frames()) {
            byte[] good = FrameEncoder.toBytes(frame);
            for (int i = 0; i < 200; i++) {
                byte[] bad = good.clone();
                bad[random.nextInt(bad.length)] ^= (byte) (1 << random.nextInt(8));
                try {
                    decode(kindOf(frame), bad, bad.length);
                } catch (MalformedException expected) {
                    assertFalse(expected.getMessage().contains("\n"), expected.getMessage());
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(floats = {Float.NaN, -1, 101, Float.POSITIVE_INFINITY})
    void samplingOutOfBoundsIsMalformed(float temperature) {
        byte[] bytes = FrameEncoder.toBytes(new GenerationFrame.Generate("", 1, Sampling.GREEDY));
        int at = 2 + Varint.sizeFromFirstByte(bytes[2]) + 1 + 1; // behind type, size, prompt, max tokens
        ByteBuffer.wrap(bytes).putFloat(at, temperature);
        var refused = assertThrows(MalformedException.class, () -> decode(StreamKind.GENERATE, bytes, bytes.length));
        assertTrue(refused.getMessage().contains("temperature is "), refused.getMessage());
    }

    @Test
    void aHugeAnnouncedSizeIsRefusedBeforeAnythingIsAllocated() {
        byte[] head = {0x28, (byte) 0xc0, 0, 0, 0, 0x7f, (byte) 0xff, (byte) 0xff, (byte) 0xff};
        var refused = assertThrows(MalformedException.class, () -> decode(StreamKind.PIECES, head, head.length));
        assertTrue(refused.getMessage().startsWith("PIECE_DATA size is 2147483647, allowed 0.."), refused.getMessage());
    }

    /** The bound holds for a pipeline of up to seven stages; each further one adds two bytes. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 7})
    void aTokensActivationsHaveAtMost64BytesBeside(int stages) {
        var head = new BatchHead(1, Epoch.FIRST, 0, stages - 1, 7, List.of(new Slice(1, 70_000, 1, true)));
        var frame = new BatchFrame.Activation(
                head, ActivationType.F16, 16_384, Collections.nCopies(stages - 1, 1_000_000), buffer(32_768));
        byte[] bytes = FrameEncoder.toBytes(frame);
        assertEquals(
                1 + 4 + BatchFrame.Activation.HEADER_BYTES + 15 + 2 * (stages - 1) + 2 * 16_384,
                bytes.length,
                "type and size, header, one slice, busy times, values");
        assertTrue(bytes.length <= 16_384 * 2 + 64, "the bound per token and hop");
    }

    @Test
    void busyTimesAreExactToOneIn2048() {
        for (int micros : new int[] {0, 1, 4095, 4096, 8191, 1_000_000, 134_184_960}) {
            var frame = new BatchFrame.TokensSampled(1, Epoch.FIRST, 0, List.of(micros), List.of());
            assertEquals(micros, frame.busyMicros().getFirst(), micros / 2048.0 + 0.5);
        }
    }

    @Test
    void slicesAndTokensMustFit() {
        byte[] good = FrameEncoder.toBytes(new BatchFrame.Activation(
                new BatchHead(1, Epoch.FIRST, 0, 1, 1, List.of(new Slice(1, 0, 2, true))),
                ActivationType.F16,
                8,
                List.of(),
                buffer(32)));
        byte[] otherCount = good.clone();
        otherCount[3 + 31]++; // the header's last byte, behind type and size
        var refused =
                assertThrows(MalformedException.class, () -> decode(StreamKind.STAGE, otherCount, otherCount.length));
        assertEquals("tokens are 3, the slices have 2", refused.getMessage());
        byte[] manySlices = good.clone();
        manySlices[3 + 20] = 2; // 512 slices and more
        refused = assertThrows(MalformedException.class, () -> decode(StreamKind.STAGE, manySlices, manySlices.length));
        assertEquals("slices are 513, allowed 0..256", refused.getMessage());
    }

    @Test
    void onlyTheProvidersOwnSignatureCounts() throws Exception {
        assertTrue(signed().isAuthentic());
        SignedRecord good = signed();
        ProviderRecord other = new ProviderRecord(Hash256.ZERO, CONTACT, new byte[0], 1000, 2000);
        assertFalse(new SignedRecord(other, good.publicKey(), good.signature()).isAuthentic());
        KeyPair stranger = keys();
        assertFalse(new SignedRecord(good.record(), stranger.getPublic().getEncoded(), good.signature()).isAuthentic());
        assertFalse(new SignedRecord(good.record(), good.publicKey(), new byte[] {1}).isAuthentic());
    }

    private static SignedRecord signed() {
        try {
            var record = new ProviderRecord(HASH, CONTACT, "node".getBytes(), 1000, 4600);
            var signer = Signature.getInstance("SHA256withECDSA");
            signer.initSign(KEYS.getPrivate());
            signer.update(record.toBytes());
            return new SignedRecord(record, KEYS.getPublic().getEncoded(), signer.sign());
        } catch (java.security.GeneralSecurityException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    private static KeyPair keys() {
        try {
            var generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(new ECGenParameterSpec("secp256r1"));
            return generator.generateKeyPair();
        } catch (java.security.GeneralSecurityException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    private static StreamKind kindOf(Frame frame) {
        return Arrays.stream(StreamKind.values())
                .filter(frame.type()::isAllowedOn)
                .findFirst()
                .orElseThrow();
    }

    private static ByteBuffer buffer(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    @ParameterizedTest
    @MethodSource("frames")
    void takesBytesThatWerePutInTheirPlace(Frame frame) {
        byte[] bytes = FrameEncoder.toBytes(frame);
        for (int step : new int[] {1, 100, 10_000, 20_000}) {
            var frames = new ArrayList<Frame>();
            var decoder = new FrameDecoder(kindOf(frame));
            for (int at = 0; at < bytes.length; ) {
                ByteBuffer place = decoder.place();
                int count = Math.min(step, bytes.length - at);
                if (place.hasRemaining()) {
                    count = Math.min(count, place.remaining());
                    place.put(bytes, at, count);
                    decoder.placed(count, frames::add);
                } else {
                    decoder.feed(ByteBuffer.wrap(bytes, at, count), frames::add);
                }
                at += count;
            }
            assertEquals(List.of(frame), frames, "by " + step);
        }
    }

    @Test
    void tellsOfPiecesInRuns() {
        BitSet pieces = BitSet.valueOf(new long[] {0b1011_0000_0001L});
        assertEquals(
                List.of(
                        new PieceFrame.Have(HASH, 0, 1),
                        new PieceFrame.Have(HASH, 8, 2),
                        new PieceFrame.Have(HASH, 11, 1)),
                PieceFrame.Have.ofAll(HASH, pieces));
        assertEquals(List.of(), PieceFrame.Have.ofAll(HASH, new BitSet()));
    }

    private static List<Frame> decode(StreamKind kind, byte[] bytes, int step) {
        var frames = new ArrayList<Frame>();
        var decoder = new FrameDecoder(kind);
        for (int at = 0; at < bytes.length; at += step) {
            decoder.feed(ByteBuffer.wrap(bytes, at, Math.min(step, bytes.length - at)), frames::add);
        }
        return frames;
    }
}
