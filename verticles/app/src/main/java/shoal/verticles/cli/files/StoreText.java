package shoal.verticles.cli.files;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.hub.ExternalModel;
import shoal.verticles.store.OfflineStoreListing;
import shoal.verticles.store.PartialHttpDownload;
import shoal.verticles.store.StoredFile;

/** Lays a store's files out for a person, within the terminal's width. */
final class StoreText {
    private StoreText() {}

    static String of(
            List<OfflineStoreListing.Item> items,
            List<PartialHttpDownload.Left> fromWeb,
            long ownBytes,
            Path root,
            TerminalSize size) {
        var rows = new ArrayList<List<String>>(List.of(List.of("FILE", "SIZE", "NOTE")));
        for (OfflineStoreListing.Item item : items) {
            // A loan is a cache on its way to another machine.
            if (!item.metainfo().name().endsWith(StoredFile.LOAN)) {
                rows.add(List.of(
                        item.metainfo().name(),
                        amount(item.heldBytes(), item.metainfo().length()),
                        item.pinned() ? "pinned" : item.elsewhere() ? "linked" : ""));
            }
        }
        fromWeb.forEach(left -> rows.add(List.of(left.name(), amount(left.heldBytes(), left.size()), "unfinished")));
        return (rows.size() == 1 ? "" : Columns.shortening(size, List.of(0), rows) + "\n\n")
                + size.wrap(ErrorLine.printable(
                                rows.size() == 1
                                        ? "There are no files in " + root + "."
                                        : "Shoal's own copies take " + ByteSize.text(ownBytes) + " in " + root + ".")
                        + "\nshoal list shows your models by name. shoal ls --json has hashes and paths.");
    }

    static String ofOthers(List<ExternalModel> models, TerminalSize size) {
        var rows = new ArrayList<List<String>>(List.of(List.of("IN OTHER PROGRAMS", "SIZE", "PROGRAM")));
        models.forEach(model -> rows.add(List.of(model.name(), ByteSize.text(model.size()), model.program())));

        return models.isEmpty() ? "Other programs have no models here." : Columns.of(size, rows);
    }

    /** @param whole negative if it is not known */
    private static String amount(long held, long whole) {
        return ByteSize.text(held) + (whole > held ? " of " + ByteSize.text(whole) : "");
    }
}
