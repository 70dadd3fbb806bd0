package shoal.verticles.hub;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.WebAddress;
import shoal.codec.gguf.CopyRange;
import shoal.codec.gguf.FileLayout;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.SplitSet;
import shoal.core.models.ModelFiles;
import shoal.verticles.web.PermanentFailureException;
import shoal.verticles.web.RetryPolicy;

/** A GGUF file on the hub, or a split set as the file that joining it would give, read without being stored. All methods block. */
public final class RemoteGgufReader implements AutoCloseable {
    private final List<RemoteModelFile> parts = new ArrayList<>();
    private final FileLayout layout;

    /** @throws IOException also for a file that is not on this user's hub, since another member may have named it */
    public RemoteGgufReader(
            Map<String, String> variables,
            List<ModelFiles.Origin> origins,
            RetryPolicy.Listener listener,
            RetryPolicy.Sleeper sleeper)
            throws IOException {
        var settings = new HubSettings(variables);
        if (settings.offlineVariable() instanceof String variable) {
            throw new IOException(variable + " forbids downloads. Start the machine without it.");
        }
        var headers = new ArrayList<Gguf>();
        for (ModelFiles.Origin origin : origins) {
            if (!new DownloadOwnership(settings, null).isOnHub(origin.address())) {
                throw new IOException(WebAddress.shown(origin.address())
                        + " is not on this machine's hub. Give all members the same HF_ENDPOINT.");
            }
            parts.add(new RemoteModelFile(settings, origin, listener, sleeper));
            if (origins.size() > 1) {
                try (var part = new RemoteModelFile(settings, origin, listener, sleeper)) {
                    headers.add(ModelPreview.readHeader(
                            WebAddress.shown(origin.address()), origin.size(), (first, count) -> {
                                var bytes = new byte[count];
                                part.read(first, bytes, 0, count);
                                return bytes;
                            }));
                }
            }
        }
        long size = origins.getFirst().size();
        layout = headers.isEmpty()
                ? new FileLayout(new byte[0], List.of(new CopyRange(0, 0, size, 0)), size)
                : SplitSet.of(headers).layout();
    }

    public long size() {
        return layout.size();
    }

    /** Hashes all that is read from now on, and what lies between, for {@link #requireListedHashes}. */
    public void beginHashing() {
        parts.forEach(RemoteModelFile::beginHashing);
    }

    /** From now on, reads skip what lies between them. */
    public void endHashing() {
        parts.forEach(RemoteModelFile::endHashing);
    }

    /** How far the hashing has got, for {@link #resumeHashing} in another process. */
    public void saveHashing(ByteWriter out) {
        parts.forEach(part -> part.saveHashing(out));
    }

    /** Takes the place of {@link #beginHashing}. The next read must follow the last one before the state was saved. */
    public void resumeHashing(ByteCursor in) {
        parts.forEach(part -> part.resumeHashing(in));
    }

    /** It is fastest from front to back. */
    public byte[] read(long offset, int size) throws IOException {
        var bytes = new byte[size];
        if (offset < layout.header().length) {
            System.arraycopy(
                    layout.header(), (int) offset, bytes, 0, (int) Math.min(size, layout.header().length - offset));
        }
        for (CopyRange range : layout.ranges()) {
            long from = Math.max(offset, range.targetOffset());
            long to = Math.min(offset + size, range.targetEnd());
            if (from < to) {
                parts.get(range.sourceFile())
                        .read(range.sourceOffset() + from - range.targetOffset(), bytes, (int) (from - offset), (int)
                                (to - from));
            }
        }
        return bytes;
    }

    /** @throws PermanentFailureException if a hash differs */
    public void requireListedHashes() throws IOException {
        for (RemoteModelFile part : parts) {
            part.requireListedHash();
        }
    }

    @Override
    public void close() {
        parts.forEach(RemoteModelFile::close);
    }
}
