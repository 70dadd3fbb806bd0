package shoal.verticles.hub;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.verticles.config.Home;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;
import shoal.verticles.config.Variable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The folders in which other programs keep their models. The places of all systems are tried everywhere, and so are the defaults beside a variable,
 * because a service and a shell often differ in their environment. Only folders that exist are returned, each once.
 */
record ExternalModelFolders(Map<String, String> variables) {
    private static final int MAX_SETTINGS_BYTES = 1 << 20;
    private static final int MAX_FILES = 100_000;
    private static final int MAX_DEPTH = 8;

    List<Path> huggingFace() {
        try {
            return existing(new HubSettings(variables).hubCache().toString());
        } catch (ProfileException noHome) {
            return List.of();
        }
    }

    List<Path> ollama() {
        return existing(
                below(Variable.OLLAMA_MODELS, ""),
                "~/.ollama/models",
                below(Variable.USERPROFILE, "/.ollama/models"),
                "/usr/share/ollama/.ollama/models",
                "/var/lib/ollama/.ollama/models",
                "/var/lib/ollama/models",
                "/var/lib/ollama",
                "/var/snap/ollama/common/models");
    }

    List<Path> llamaCpp() {
        return existing(
                below(Variable.LLAMA_CACHE, ""),
                below(Variable.XDG_CACHE_HOME, "/llama.cpp"),
                "~/.cache/llama.cpp",
                "~/Library/Caches/llama.cpp",
                below(Variable.LOCALAPPDATA, "/llama.cpp"));
    }

    List<Path> lmStudio() {
        var folders = new ArrayList<String>();
        for (Path user : existing("~", below(Variable.USERPROFILE, ""))) {
            for (Path home : existing(
                    text(user.resolve(".lmstudio-home-pointer")), user + "/.lmstudio", user + "/.cache/lm-studio")) {
                folders.add(json(home.resolve("settings.json"))
                        .path("downloadsFolder")
                        .asString(""));
                folders.add(home + "/models");
            }
        }
        return existing(folders.toArray(String[]::new));
    }

    private String below(Variable variable, String rest) {
        String value = variable.in(variables).strip();
        return value.isEmpty() ? "" : value + rest;
    }

    private List<Path> existing(String... names) {
        var found = new LinkedHashSet<Path>();
        for (String name : names) {
            try {
                Path folder = Path.of(Home.of(variables).expand(name.replaceAll("^[\"']|[\"']$", "")));
                if (!name.isEmpty() && Files.isDirectory(folder)) {
                    found.add(folder.toRealPath());
                }
            } catch (IOException | InvalidPathException | ProfileException unreachable) {
                // A folder that this user cannot read counts as absent.
            }
        }
        return List.copyOf(found);
    }

    /** Another program's small file, stripped; empty if it cannot be read. */
    static String text(Path file) {
        try {
            return Files.isRegularFile(file) && Files.size(file) <= MAX_SETTINGS_BYTES
                    ? TextFile.read(file).strip()
                    : "";
        } catch (IOException | MalformedException unreadable) {
            return "";
        }
    }

    /** A missing node if the file is no JSON. */
    static JsonNode json(Path file) {
        try {
            return JsonMapper.shared().readTree(text(file));
        } catch (JacksonException damaged) {
            return JsonMapper.shared().missingNode();
        }
    }

    /** The sorted names in a folder, without hidden ones; none if it cannot be read. */
    static List<String> names(Path folder) {
        String[] names = folder.toFile().list((_, name) -> !name.startsWith("."));
        return names == null ? List.of() : Stream.of(names).sorted().toList();
    }

    /** The readable files below a folder, as relative paths with slashes. Links are followed, and no folder is read twice. */
    static List<String> filesBelow(Path folder) {
        var files = new ArrayList<String>();
        collect(folder, "", MAX_DEPTH, new HashSet<>(), files);
        return files;
    }

    private static void collect(Path folder, String prefix, int depth, Set<Path> seen, List<String> files) {
        try {
            if (depth == 0 || seen.size() + files.size() > MAX_FILES || !seen.add(folder.toRealPath())) {
                return;
            }
        } catch (IOException gone) {
            return;
        }
        for (String name : names(folder)) {
            Path entry = folder.resolve(name);
            if (Files.isDirectory(entry)) {
                collect(entry, prefix + name + "/", depth - 1, seen, files);
            } else if (Files.isRegularFile(entry) && Files.isReadable(entry)) {
                files.add(prefix + name);
            }
        }
    }
}
