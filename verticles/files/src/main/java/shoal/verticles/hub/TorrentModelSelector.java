package shoal.verticles.hub;

import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.SplitSet;
import shoal.codec.metainfo.TorrentInfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.engine.convert.ModelConverter;

/** Finds the model among the files of a torrent, by the rules that hold for a folder. */
public final class TorrentModelSelector {
    private TorrentModelSelector() {}

    /**
     * The one file of a torrent that has no other; else a GGUF model with all its parts, the first part first.
     *
     * @param extras whether a projector comes too, and whether a safetensors checkpoint counts as a model
     * @throws MalformedException if there is no model, or it is not clear which is meant
     */
    public static List<TorrentInfo.File> of(TorrentLink link, TorrentInfo info, boolean extras) {
        var files = new TreeMap<String, TorrentInfo.File>();
        info.files().stream()
                .filter(file -> file.length() > 0
                        && (link.selected().isEmpty() || link.selected().contains(file.index())))
                .forEach(file -> files.putIfAbsent(file.path(), file));
        if (files.size() == 1 && link.choice().isEmpty() || !info.isFolder() && !files.isEmpty()) {
            return List.copyOf(files.values());
        }
        TorrentInfo.File named = files.get(link.choice());
        if (named != null && !GgufFileSelector.isGguf(named.path())) {
            return List.of(named);
        }
        var models = new GgufFileSelector(files.keySet());
        List<String> paths = models.isEmpty()
                ? checkpoint(info, files.keySet(), extras)
                : model(link, info, models, files.keySet(), extras);
        return paths.stream()
                .map(path -> {
                    TorrentInfo.File file = files.get(path);
                    if (file == null) {
                        throw new MalformedException("The torrent " + info + " lacks " + path
                                + ", a part of the model. Use a complete torrent.");
                    }
                    return file;
                })
                .toList();
    }

    private static List<String> model(
            TorrentLink link, TorrentInfo info, GgufFileSelector models, Set<String> paths, boolean extras) {
        List<String> found = models.matching(link.choice());
        if (found.size() != 1) {
            throw new MalformedException("The torrent " + info
                    + (found.isEmpty() ? " has no model '" + link.choice() + "'" : " has several models")
                    + ". Add &x.file=NAME to its link or :NAME to its file, with one of these: " + models.tags() + ".");
        }
        String name = GgufFileSelector.fileName(found.getFirst());
        String folder = found.getFirst().substring(0, found.getFirst().length() - name.length());
        Stream<String> projector = paths.stream()
                .filter(path -> extras
                        && GgufFileSelector.isGguf(path)
                        && GgufFileSelector.fileName(path)
                                .toLowerCase(Locale.ROOT)
                                .contains("mmproj"))
                .sorted(Comparator.comparing(
                        path -> !path.toLowerCase(Locale.ROOT).contains("-f16")))
                .limit(1);
        return Stream.concat(SplitSet.fileNames(name).stream().map(part -> folder + part), projector)
                .toList();
    }

    private static List<String> checkpoint(TorrentInfo info, Set<String> paths, boolean allowed) {
        List<String> top = paths.stream().filter(ModelConverter::mayRead).toList();
        List<String> weights =
                top.stream().filter(name -> name.endsWith(".safetensors")).toList();
        if (weights.isEmpty() || !top.contains("config.json")) {
            throw new MalformedException("The torrent " + info
                    + " has no GGUF model. Add &x.file=PATH to its link or :PATH to its file to take one of these: "
                    + GgufFileSelector.listed(List.copyOf(paths), path -> path) + ".");
        }
        if (!allowed) {
            throw new MalformedException(
                    "The torrent " + info
                            + " holds a safetensors checkpoint. Get it with 'shoal fetch LINK --out FOLDER', then name that folder.");
        }
        return Stream.concat(weights.stream(), ModelConverter.descriptionFiles(top).stream())
                .distinct()
                .toList();
    }
}
