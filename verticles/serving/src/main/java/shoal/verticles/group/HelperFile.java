package shoal.verticles.group;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.MatrixDevice;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.host.HeldRows;
import shoal.bridge.kernel.host.HelperStage;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.Offload;
import shoal.codec.base.ByteRange;
import shoal.codec.group.Assignment;
import shoal.codec.metainfo.Metainfo;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ArrivingBytes;
import shoal.engine.model.ArrivingModel;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Presence;
import shoal.engine.model.StageSettings;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.parts.PartialFileVerifier;
import shoal.verticles.store.StoredFile;

/**
 * A model's file, of which a helper has fetched only the header, the vectors and its own rows. It stays in the store until this is closed. All
 * methods block.
 */
final class HelperFile implements ArrivingBytes, AutoCloseable {
    private static final long SETTLING_NANOS = 100_000_000;

    private final Surroundings around;
    private final Assignment group;
    private final int rank;
    private final HostKernels kernels;
    private final BooleanSupplier unwanted;
    private final String holder = "rows of a group " + Integer.toHexString(System.identityHashCode(this));
    private final ModelFile file;

    /** While this is set, ranges are only noted, so that all rows take one fetch. */
    private @Nullable List<ByteRange> noted;

    private @Nullable MatrixDevice device;
    private List<HeldRows> onProcessor = List.of();
    private Offload offload = Offload.NONE;
    private boolean forced;
    private volatile boolean complete;

    /** @param unwanted ends the work between two fetches */
    HelperFile(Surroundings around, Assignment group, int rank, HostKernels kernels, BooleanSupplier unwanted)
            throws IOException {
        this.around = around;
        this.group = group;
        this.rank = rank;
        this.kernels = kernels;
        this.unwanted = unwanted;
        if (checked(new TransferMessage.Part.Header())
                .filter(StoredFile::isWhole)
                .isEmpty()) {
            fetch(new TransferMessage.Part.Header());
        }
        file = ModelFile.openSparse(
                stored().orElseThrow(() -> new IOException(group.name() + " is not in this node's store"))
                        .path(),
                Presence.ALL);
        try {
            around.store().hold(group.file(), holder);
            fetchRows();
        } catch (IOException | RuntimeException failure) {
            close();
            throw failure;
        }
    }

    private Optional<StoredFile> stored() {
        return around.store().find(group.file());
    }

    private Optional<StoredFile> checked(TransferMessage.Part part) {
        try {
            return stored().isEmpty()
                    ? Optional.empty()
                    : Optional.of(PartialFileVerifier.beforeUse(around.store(), group.file(), part));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure.getMessage(), failure);
        }
    }

    private void fetchRows() {
        List<HeldRows> rows = helper(1, CacheType.F32).rows();
        var ranges = new ArrayList<ByteRange>();
        noted = ranges;
        rows.forEach(HeldRows::await);
        noted = null;
        await(ranges);
        device = around.host().kernels().openMatrixDevice();
        offload = device == null ? Offload.NONE : Offload.to(device, rows);
        if (device == null) {
            onProcessor = rows;
            stored().ifPresent(here -> file.willSettleRanges(here.path(), ranges));
        }
        load();
        complete = true;
    }

    /** Brings the rows into memory. The leader would take a helper that waits for its disk for a lost one. */
    void load() {
        onProcessor.forEach(rows -> rows.bytes().load());
    }

    /** Whether {@link #settle} has something to do. It does not block. */
    boolean isUnsettled() {
        return file.isUnsettled(System.nanoTime());
    }

    /** Moves some rows to huge pages, which are read a tenth faster. */
    synchronized void settle() throws IOException {
        StoredFile here = stored().orElse(null);
        if (here != null && !forced) {
            // Pages that are not on the disk yet cannot be read again.
            forced = true;
            try (FileChannel channel = FileChannel.open(here.path())) {
                channel.force(false);
            }
        }
        file.settle(SETTLING_NANOS);
    }

    /** A helper with an empty cache. Its rows do not depend on the two settings. */
    HelperStage helper(int contextLength, CacheType cacheType) {
        var source = new ArrivingModel(file, this, true);
        StageProgram program =
                Architectures.program(source, group.layers(), new StageSettings(kernels, contextLength, cacheType));
        source.readVectors(group.layers().last());
        return kernels.helper(program, group.deal(), rank, offload);
    }

    /** The helper reads nothing else, so for it the file is whole. */
    @Override
    public boolean isWhole() {
        return complete;
    }

    @Override
    public boolean holds(long offset, long size) {
        return stored().filter(here -> here.holds(offset, size)).isPresent();
    }

    @Override
    public void await(List<ByteRange> ranges) {
        if (noted != null) {
            noted.addAll(ranges);
            return;
        }
        StoredFile here = checked(new TransferMessage.Part.Ranges(ranges)).orElse(null);
        if (here == null || !ranges.stream().allMatch(range -> here.holds(range.offset(), range.size()))) {
            fetch(new TransferMessage.Part.Ranges(ranges));
        }
    }

    private void fetch(TransferMessage.Part part) {
        if (unwanted.getAsBoolean()) {
            throw new CancellationException("the group has ended");
        }
        var wish = new TransferMessage.FetchFile(
                group.file(),
                Metainfo.checkName(group.name()),
                List.of(group.members().getFirst()),
                part,
                group.size(),
                null);
        try {
            around.bus()
                    .ask(BusAddresses.FETCH, wish)
                    .toCompletionStage()
                    .toCompletableFuture()
                    .join();
        } catch (CompletionException failed) {
            String why = "its rows did not come: "
                    + Objects.requireNonNullElse(failed.getCause(), failed).getMessage();
            throw new UncheckedIOException(why, new IOException(why, failed));
        }
    }

    @Override
    public synchronized void close() throws IOException {
        if (device != null) {
            device.close();
        }
        file.close();
        around.store().release(group.file(), holder);
    }
}
