package shoal.codec.wire;

import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

/** Frames to bytes. Bulk bytes are not copied: they come back as a buffer of their own, to be sent behind the first. */
public final class FrameEncoder {
    private FrameEncoder() {}

    /** One or two buffers to send in this order; the second is the frame's own bulk buffer. */
    public static List<ByteBuffer> encode(Frame frame) {
        ByteBuffer bulk = bulkOf(frame);
        var payload = new ByteWriter();
        writeFields(payload, frame);
        int bulkSize = bulk == null ? 0 : bulk.remaining();
        int size = payload.size() + bulkSize;
        if (size > frame.type().maxPayloadBytes()) {
            throw new IllegalArgumentException(frame.type() + " has " + size + " bytes, allowed 0.."
                    + frame.type().maxPayloadBytes());
        }
        var head = new ByteWriter(payload.size() + 16);
        head.putVarint(frame.type().number()).putVarint(size).putBytes(payload.asBuffer());
        return bulk == null ? List.of(head.asBuffer()) : List.of(head.asBuffer(), bulk.duplicate());
    }

    /** The whole frame in one array. */
    public static byte[] toBytes(Frame frame) {
        var writer = new ByteWriter();
        for (ByteBuffer part : encode(frame)) {
            writer.putBytes(part);
        }
        return writer.toBytes();
    }

    private static @Nullable ByteBuffer bulkOf(Frame frame) {
        return switch (frame) {
            case Frame.PieceData data -> data.data();
            case Frame.ExpertData data -> data.bytes();
            case Frame.RunExpert run -> run.rows();
            case Frame.ExpertResult result -> result.rows();
            case Frame.Activation activation -> activation.values();
            case Frame.Embed texts -> texts.input();
            case Frame.Embedded result -> result.vectors();
            case Frame.KeyValues copied -> copied.pages();
            case Frame.SnapshotPart part -> part.bytes();
            case Frame.CopySlice slice -> slice.bytes();
            case Frame.Metadata metadata -> metadata.pieceLayer();
            case Frame.Prefix prefix -> prefix.message();
            case Frame.Prefill prefill -> prefill.message();
            case Frame.DoorAsk ask -> ask.body();
            case Frame.EncodePicture picture -> picture.rgb();
            case Frame.PictureVectors vectors -> vectors.values();
            case Frame.PictureRows rows -> rows.values();
            case Frame.DoorBytes more -> more.bytes();
            case Frame.DoorMessage part -> part.message();
            case Frame.Audit audit -> audit.message();
            case Frame.Residency residency -> residency.report();
            case Frame.Group group -> group.message();
            case Frame.Records records -> records.message();
            case Frame.Delivery delivery -> delivery.message();
            default -> null;
        };
    }

    private static void writeFields(ByteWriter w, Frame frame) {
        switch (frame) {
            case Frame.Hello f -> {
                w.putText(f.software()).putVarint(f.role().number()).putText(f.cluster());
                putEndpoints(w, f.endpoints());
                w.putHash(f.secretProof());
                f.introduction().write(w);
            }
            case Frame.Welcome f -> {
                w.putText(f.software()).putVarint(f.role().number()).putText(f.cluster());
                putEndpoints(w, f.endpoints());
                putEndpoint(w, f.observed());
                putEndpoints(w, f.busMembers());
                w.putHash(f.secretProof());
                f.introduction().write(w);
            }
            case Frame.Refused f -> w.putVarint(f.code().number()).putText(f.message());
            case Frame.Ping() -> {}
            case Frame.Pong() -> {}
            case Frame.FindNode f -> w.putHash(f.target());
            case Frame.Nodes f -> putContacts(w, f.contacts());
            case Frame.FindProviders f -> w.putHash(f.key());
            case Frame.Providers f -> {
                w.putVarint(f.records().size());
                f.records().forEach(record -> putRecord(w, record));
                putContacts(w, f.closer());
            }
            case Frame.AddProvider f -> putRecord(w, f.record());
            case Frame.ProviderAdded f -> w.putByte(f.kept() ? 1 : 0);
            case Frame.ListFiles() -> {}
            case Frame.FileList f -> {
                w.putVarint(f.files().size());
                for (Frame.FileEntry file : f.files()) {
                    w.putHash(file.infoHash())
                            .putHash(file.piecesRoot())
                            .putText(file.name())
                            .putVarint(file.size());
                }
            }
            case Frame.RequestMetadata f -> w.putHash(f.hash());
            case Frame.Metadata f -> w.putVarint(f.info().remaining()).putBytes(f.info());
            case Frame.Follow f -> w.putHash(f.piecesRoot());
            case Frame.Holding f ->
                w.putHash(f.piecesRoot()).putVarint(f.bitfield().remaining()).putBytes(f.bitfield());
            case Frame.Have f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case Frame.Placed f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstPiece()).putVarint(f.pieceCount());
            case Frame.Followers f -> {
                w.putHash(f.piecesRoot());
                putContacts(w, f.contacts());
            }
            case Frame.RequestPiece f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case Frame.PieceData f -> w.putHash(f.piecesRoot()).putVarint(f.firstBlock());
            case Frame.FollowExperts f -> w.putHash(f.piecesRoot()).putVarint(f.pieceLength());
            case Frame.ExpertsHeld f ->
                w.putText(f.order()).putSizedBytes(Frame.copy(f.inMemory())).putSizedBytes(Frame.copy(f.onDisk()));
            case Frame.RequestExpert f ->
                w.putHash(f.piecesRoot()).putShort(f.layer()).putShort(f.expert());
            case Frame.ExpertData f -> w.putByte(f.fromMemory() ? 1 : 0);
            case Frame.RunExpert f -> w.putInt(f.number()).putShort(f.layer()).putShort(f.expert());
            case Frame.ExpertResult f -> w.putInt(f.number());
            case Frame.PieceRefused f ->
                w.putHash(f.piecesRoot())
                        .putVarint(f.firstBlock())
                        .putVarint(f.code().number());
            case Frame.CancelRequest f ->
                w.putHash(f.piecesRoot()).putVarint(f.firstBlock()).putVarint(f.blockCount());
            case Frame.TokenBatch f -> {
                putHead(w, f.head());
                w.putVarint(f.tokens().size());
                f.tokens().forEach(w::putVarint);
            }
            case Frame.Activation f -> {
                BatchHead head = f.head();
                w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
                w.putShort(head.stage()).putShort(head.lastStage());
                w.putShort(head.slices().size()).putShort(f.busyMicros().size());
                w.putInt(f.hiddenSize()).putShort(f.activationType().number()).putShort(head.tokenCount());
                head.slices().forEach(slice -> putSlice(w, slice));
                f.busyMicros().forEach(micros -> w.putShort(BusyTimeEncoding.toShort(micros)));
            }
            case Frame.TokensSampled f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putVarint(f.busyMicros().size());
                f.busyMicros().forEach(micros -> w.putShort(BusyTimeEncoding.toShort(micros)));
                w.putVarint(f.tokens().size());
                for (Frame.SampledToken token : f.tokens()) {
                    w.putLong(token.session()).putInt(token.position()).putInt(token.token());
                    putFloat(w, token.logProbability());
                    putTop(w, token.top());
                    putFloat(w, token.state().mu());
                }
                putGuesses(w, f.guesses());
            }
            case Frame.OpenSequence f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                w.putLong(f.session()).putInt(f.promptSize());
                putFloat(w, f.state().mu());
                putSampling(w, f.sampling());
            }
            case Frame.SequenceTokens f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                w.putLong(f.session())
                        .putInt(f.firstPosition())
                        .putVarint(f.tokens().size());
                f.tokens().forEach(w::putVarint);
            }
            case Frame.Replay f -> putHead(w, f.head());
            case Frame.KeyValues f ->
                w.putLong(f.pipeline())
                        .putHash(f.shard())
                        .putShort(f.layers().first())
                        .putShort(f.layers().last())
                        .putLong(f.session())
                        .putInt(f.firstPosition())
                        .putInt(f.positions())
                        .putText(f.order());
            case Frame.SnapshotPart f -> {
                w.putLong(f.pipeline()).putHash(f.shard());
                w.putShort(f.layers().first()).putShort(f.layers().last());
                w.putLong(f.session()).putInt(f.length());
                w.putLong(f.size()).putLong(f.offset()).putText(f.order());
            }
            case Frame.Embed(TextBatchHead head, ByteBuffer _) -> {
                w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
                w.putShort(head.stage()).putVarint(head.lengths().size());
                head.lengths().forEach(w::putVarint);
                w.putInt(head.position()).putByte(head.more() ? 1 : 0);
            }
            case Frame.Embedded f ->
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.batch());
            case Frame.EncodePicture(Frame.FileEntry file, int width, int height, ByteBuffer _) -> {
                w.putHash(file.infoHash()).putHash(file.piecesRoot()).putText(file.name());
                w.putVarint(file.size()).putInt(width).putInt(height);
            }
            case Frame.PictureVectors _ -> {}
            case Frame.PictureRows f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putShort(f.firstRow()).putInt(f.width());
            }
            case Frame.EmbedFailed f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.batch());
                w.putVarint(f.code().number()).putText(f.message());
            }
            case Frame.ExpertWish f -> {
                w.putLong(f.pipeline())
                        .putInt(f.epoch().number())
                        .putShort(f.stage())
                        .putVarint(f.announced().size());
                f.announced().forEach(id -> id.writeTo(w));
                w.putLong(f.finished());
            }
            case Frame.ExpertReport f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                f.counts().writeTo(w).putVarint(f.resumed().size());
                f.resumed().forEach(w::putLong);
                w.putLong(f.finished()).putVarint(f.usage().size());
                f.usage().forEach(use -> use.id().writeTo(w).putVarint(use.tokens()));
            }
            case Frame.ExportSpans f -> {
                f.parent().write(w.putLong(f.pipeline()).putLong(f.session()));
                w.putByte(f.withDecode() ? 1 : 0);
            }
            case Frame.DoorTrace f -> f.parent().write(w);
            case Frame.CopySlice _, Frame.SliceTaken _ -> {}
            case Frame.Computing f -> w.putLong(f.pipeline()).putInt(f.epoch().number());
            case Frame.Barrier f ->
                w.putLong(f.pipeline())
                        .putInt(f.epoch().number())
                        .putShort(f.stage())
                        .putInt(f.number());
            case Frame.CopyTo f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putShort(f.stage());
                Contact to = f.to();
                w.putByte(to == null ? 0 : 1);
                if (to != null) {
                    putContact(w, to);
                }
            }
            case Frame.Release f -> {
                w.putLong(f.pipeline())
                        .putInt(f.beforeMicroBatch())
                        .putVarint(f.sessions().size());
                f.sessions().forEach(w::putLong);
            }
            case Frame.StageFailed f -> {
                w.putLong(f.pipeline()).putInt(f.epoch().number()).putInt(f.microBatch());
                w.putVarint(f.sessions().size());
                f.sessions().forEach(w::putLong);
                w.putVarint(f.code().number()).putText(f.message());
            }
            case Frame.Generate f -> {
                w.putText(f.prompt()).putVarint(f.maxTokens());
                putSampling(w, f.sampling());
                w.putVarint(f.stop().size());
                f.stop().forEach(w::putText);
            }
            case Frame.GenerationStarted f -> {
                w.putVarint(f.promptTokens().size());
                f.promptTokens().forEach(w::putVarint);
                putStages(w, f.stages());
            }
            case Frame.GeneratedToken f -> {
                w.putVarint(f.token()).putText(f.text());
                putFloat(w, f.logProbability());
                putTop(w, f.top());
                w.putVarint(f.bytes().size());
                f.bytes().forEach(each -> w.putVarint(each.remaining()).putBytes(each.duplicate()));
            }
            case Frame.GenerationDone f -> {
                w.putByte(f.stopped().ordinal()).putText(f.text());
                w.putVarint(f.firstTokenMicros()).putVarint(f.totalMicros());
                if (!f.exact()) {
                    w.putByte(1);
                }
            }
            case Frame.AskPlan f -> w.putVarint(f.sequences() + 1);
            case Frame.Plan f -> w.putText(f.json());
            case Frame.AskSampling _ -> {}
            case Frame.SamplingDefaults f -> putSamplingValues(w, f.recommended());
            case Frame.Beat f -> w.putInt(f.epoch().number()).putInt(f.number());
            case Frame.BeatBack f ->
                w.putInt(f.number())
                        .putInt(f.epoch().number())
                        .putByte(f.availability().number())
                        .putShort(f.wirePort());
            case Frame.AskLease(Hash256 model, Frame.LeaseClaim claim) -> {
                w.putHash(model).putByte(claim == null ? 0 : 1);
                if (claim != null) {
                    w.putVarint(claim.term()).putVarint(claim.seniority());
                    putOptional(w.putByte(claim.settled() ? 1 : 0), claim.dead());
                }
            }
            case Frame.Lease f -> {
                putOptional(w, f.holder());
                w.putVarint(f.seniority()).putByte(f.settled() ? 1 : 0);
                w.putVarint(f.silenceMillis()).putVarint(f.fence());
            }
            case Frame.Relieved f -> w.putInt(f.epoch().number());
            case Frame.Rest f -> w.putByte(f.rest() ? 1 : 0);
            case Frame.Rested f -> w.putByte(f.availability().number()).putByte(f.relieved() ? 1 : 0);
            case Frame.AskWaiting _ -> {}
            case Frame.AskDuty f -> {
                if (f.model() != null) {
                    w.putHash(f.model());
                }
            }
            case Frame.OnDuty f ->
                w.putHash(f.model()).putByte(f.duty().ordinal()).putText(f.reason());
            case Frame.Resume f -> f.progress().write(w);
            case Frame.TokenContext f -> {
                f.provenance().write(w);
                putFloat(w, f.state().mu());
            }
            case Frame.Waiting f -> w.putText(f.reason());
            case Frame.Envelope f -> w.putText(f.json());
            case Frame.Redeem f -> {
                w.putBytes(f.ticket())
                        .putText(f.name())
                        .putVarint(f.standbyBytes())
                        .putByte(f.reachable() ? 1 : 0);
                putEndpoints(w, f.addresses());
            }
            case Frame.Admitted f -> writeFields(w.putSizedBytes(Frame.copy(f.membership())), f.roster());
            case Frame.Models f ->
                w.putHash(f.digest()).putSizedBytes(Frame.copy(f.list())).putSizedBytes(Frame.copy(f.disk()));
            case Frame.RosterNews f -> w.putSizedBytes(Frame.copy(f.signed())).putVarint(f.epochSeconds());
            case Frame.Residency _ -> {}
            case Frame.Order f -> w.putText(f.json());
            case Frame.Audit _, Frame.WantReceipt _ -> {}
            case Frame.Receipt f -> w.putText(f.json());
            case Frame.RelayRegister f -> w.putHash(f.salt());
            case Frame.RelayRegistered f -> w.putLong(f.ticket()).putHash(f.key());
            case Frame.RelayCheck f -> w.putLong(f.nonce()).putByte(f.knock() ? 1 : 0);
            case Frame.RelayChecking f -> w.putShort(f.port());
            case Frame.RelayChecked f -> putEndpoint(w, f.observed());
            case Frame.PathOffer f -> {
                putEndpoints(w.putHash(f.key()).putHash(f.salt()), f.own());
                putEndpoints(w, f.outer());
            }
            case Frame.PunchAt f -> w.putLong(f.nanos());
            case Frame.AskWakeOffer _, Frame.NeedNodes _ -> {}
            case Frame.WakeOffer f -> putWakeOffer(w, f);
            case Frame.WakeNeighbour f -> putWakeOffer(w, f.sleeper());
            case Frame.WakeDone f -> w.putByte(f.succeeded() ? 1 : 0);
            case Frame.Prefix _, Frame.Prefill _, Frame.Group _, Frame.Delivery _, Frame.Records _ -> {}
            case Frame.Work f -> w.putByte(f.bits());
            case Frame.WakingNodes f -> w.putText(f.reason());
            case Frame.DialBack f -> putEndpoint(w, f.address());
            case Frame.DialedBack f -> putEndpoint(w.putText(f.failure()), f.bus());
            case Frame.FollowJournal f -> w.putHash(f.model());
            case Frame.JournalOpened f -> w.putVarint(f.term());
            case Frame.JournalPlaced f -> {
                w.putText(f.order());
                putStages(w, f.stages());
            }
            case Frame.JournalBegun f -> {
                w.putText(f.id()).putText(f.form()).putText(f.user());
                w.putVarint(f.prompt().size());
                f.prompt().forEach(w::putVarint);
                w.putVarint(f.maxTokens());
                putSampling(w, f.sampling());
                w.putVarint(f.stop().size());
                f.stop().forEach(w::putText);
                w.putByte(f.chances() ? 1 : 0);
            }
            case Frame.JournalToken f -> {
                w.putText(f.id()).putVarint(f.token());
                putFloat(w, f.logProbability());
                putTop(w, f.top());
                putFloat(w, f.state().mu());
            }
            case Frame.JournalEnded f ->
                w.putText(f.id()).putByte(f.whole() ? 1 : 0).putByte(f.reason().ordinal());
            case Frame.JournalHeard f -> w.putVarint(f.frames());
            case Frame.DoorAsk f ->
                w.putText(f.method()).putText(f.path()).putText(f.lastEventId()).putText(f.user());
            case Frame.DoorHead f -> w.putShort(f.status()).putText(f.contentType());
            case Frame.DoorBytes _, Frame.DoorMessage _ -> {}
        }
    }

    private static void putOptional(ByteWriter w, @Nullable NodeId node) {
        w.putByte(node == null ? 0 : 1);
        if (node != null) {
            w.putHash(node.hash());
        }
    }

    public static void putSamplingValues(ByteWriter w, SamplingValues values) {
        w.putVarint(values.values().size());
        values.values().forEach((setting, value) -> putFloat(w.putVarint(setting.ordinal()), value));
    }

    private static void putStages(ByteWriter w, List<Frame.StageEntry> stages) {
        w.putVarint(stages.size());
        for (Frame.StageEntry stage : stages) {
            w.putHash(stage.node().hash());
            w.putVarint(stage.layers().first()).putVarint(stage.layers().last());
        }
    }

    private static void putHead(ByteWriter w, BatchHead head) {
        w.putLong(head.pipeline()).putInt(head.epoch().number()).putInt(head.number());
        w.putShort(head.stage())
                .putShort(head.lastStage())
                .putShort(head.slices().size());
        head.slices().forEach(slice -> putSlice(w, slice));
    }

    private static void putSlice(ByteWriter w, Slice slice) {
        w.putLong(slice.session()).putInt(slice.firstPosition()).putShort(slice.tokenCount());
        w.putByte((slice.sample() ? 1 : 0)
                | (slice.parent() != 0 ? 2 : 0)
                | (slice.drafted().isEmpty() ? 0 : 4)
                | (slice.copied() ? 8 : 0)
                | (slice.snapshots().isEmpty() ? 0 : 16)
                | (slice.guesses() == 0 ? 0 : 32)
                | (slice.unverified() == 0 ? 0 : 64));
        if (slice.parent() != 0) {
            w.putLong(slice.parent());
        }
        slice.drafted().forEach(w::putInt);
        if (!slice.snapshots().isEmpty()) {
            w.putVarint(slice.snapshots().size());
            slice.snapshots().forEach(w::putInt);
        }
        if (slice.guesses() > 0) {
            w.putVarint(slice.guesses());
        }
        if (slice.unverified() > 0) {
            w.putVarint(slice.unverified());
        }
    }

    /** Without guesses the frame ends before them, as older coordinators expect. */
    private static void putGuesses(ByteWriter w, List<Frame.Guess> guesses) {
        if (!guesses.isEmpty()) {
            w.putVarint(guesses.size());
        }
        for (Frame.Guess guess : guesses) {
            w.putLong(guess.session()).putVarint(guess.tokens().size());
            guess.tokens().forEach(w::putInt);
        }
    }

    public static void putFloat(ByteWriter w, float value) {
        w.putInt(Float.floatToRawIntBits(value));
    }

    static void putTop(ByteWriter w, List<TokenLogprob> top) {
        w.putVarint(top.size());
        for (TokenLogprob entry : top) {
            w.putVarint(entry.token());
            putFloat(w, entry.logprob());
        }
    }

    /** Also the form in which sampling settings are hashed and signed. */
    public static void putSampling(ByteWriter w, Sampling sampling) {
        putFloat(w, sampling.temperature());
        w.putVarint(sampling.topK());
        putFloat(w, sampling.topP());
        putFloat(w, sampling.minP());
        putFloat(w, sampling.typicalP());
        Sampling.Penalties penalties = sampling.penalties();
        w.putInt(penalties.lastN());
        putFloat(w, penalties.repeat());
        putFloat(w, penalties.frequency());
        putFloat(w, penalties.presence());
        Sampling.Dry dry = sampling.dry();
        putFloat(w, dry.multiplier());
        putFloat(w, dry.base());
        w.putVarint(dry.allowedLength()).putInt(dry.lastN());
        w.putVarint(dry.breakers().size());
        dry.breakers().forEach(w::putText);
        putFloat(w, sampling.xtc().probability());
        putFloat(w, sampling.xtc().threshold());
        Sampling.Mirostat mirostat = sampling.mirostat();
        w.putByte(mirostat == null ? 0 : 1);
        if (mirostat != null) {
            putFloat(w, mirostat.tau());
            putFloat(w, mirostat.eta());
        }
        w.putVarint(sampling.logitBias().size());
        for (Sampling.Bias bias : sampling.logitBias()) {
            w.putVarint(bias.token());
            putFloat(w, bias.bias());
        }
        w.putText(sampling.grammar());
        w.putVarint(sampling.logprobs()).putLong(sampling.seed());
    }

    static void putEndpoint(ByteWriter w, Endpoint endpoint) {
        w.putText(endpoint.host()).putVarint(endpoint.port());
    }

    static void putContact(ByteWriter w, Contact contact) {
        w.putHash(contact.id().hash());
        putEndpoints(w, contact.endpoints());
    }

    private static void putEndpoints(ByteWriter w, List<Endpoint> endpoints) {
        w.putVarint(endpoints.size());
        endpoints.forEach(endpoint -> putEndpoint(w, endpoint));
    }

    private static void putContacts(ByteWriter w, List<Contact> contacts) {
        w.putVarint(contacts.size());
        contacts.forEach(contact -> putContact(w, contact));
    }

    private static void putRecord(ByteWriter w, SignedRecord signed) {
        w.putSizedBytes(signed.record().toBytes())
                .putSizedBytes(signed.publicKey())
                .putSizedBytes(signed.signature());
    }

    private static void putWakeOffer(ByteWriter w, Frame.WakeOffer offer) {
        w.putLong(offer.mac()).putInt(offer.network()).putByte(offer.prefixLength());
    }
}
