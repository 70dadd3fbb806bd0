package shoal.verticles.bus;

import io.vertx.core.Future;
import java.nio.file.Path;
import java.util.List;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;

/** Asks the piece fetcher for the small files that go with a model. */
public final class AuxiliaryFileFetch {
    private AuxiliaryFileFetch() {}

    /** Completes with where the file lies, once all of it is in the store. */
    public static Future<Path> whole(CommandBus bus, FileEntry file) {
        var wish = TransferMessage.FetchFile.of(file, new TransferMessage.Part.Whole());
        return bus.ask(BusAddresses.FETCH, wish).map(TransferMessage.FileFetched::path);
    }

    /** The same for each of these, in their order. */
    public static Future<List<Path>> whole(CommandBus bus, Overlays overlays) {
        List<Future<Path>> paths =
                overlays.all().stream().map(file -> whole(bus, file)).toList();
        return Future.all(paths).map(_ -> paths.stream().map(Future::result).toList());
    }
}
