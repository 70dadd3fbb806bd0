package shoal.bridge.library;

import java.io.File;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.SymbolLookup;
import java.nio.file.Path;
import java.util.Objects;
import java.util.stream.Stream;

/** Loads a driver's library. The loaders of Windows and macOS would look for a bare name in the current folder too, such as that of downloads. */
public final class InstalledLibrary {
    private InstalledLibrary() {}

    /**
     * @param name a path, which is taken as it is, or a bare name
     * @throws IllegalArgumentException if none loads
     */
    public static SymbolLookup open(String name) {
        String platform = NativeLibrary.platform();
        if (name.matches(".*[/\\\\].*") || !platform.matches("(windows|macos).*")) {
            return SymbolLookup.libraryLookup(name, Arena.global());
        }
        Path file = find(
                name,
                Windows.IS_HERE
                        ? Windows.systemFolder()
                                + File.pathSeparator
                                + Objects.requireNonNullElse(System.getenv("PATH"), "")
                        : "/usr/local/lib");
        return SymbolLookup.libraryLookup(file, Arena.global());
    }

    /** The first file of this name that no other account can change. @param folders as in the PATH */
    static Path find(String name, String folders) {
        return Stream.of(folders.split(File.pathSeparator, -1))
                .map(folder -> new File(folder.replace("\"", ""), name))
                .filter(file -> file.isAbsolute() && file.isFile())
                .map(File::toPath)
                .map(InstalledLibrary::real)
                .filter(file -> ForeignWriters.of(file) == null)
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("no " + name + " is installed"));
    }

    /** The file itself, so that what is loaded is what was checked, wherever a link points by then. */
    public static Path real(Path file) {
        try {
            return file.toRealPath();
        } catch (IOException dangling) {
            return file;
        }
    }
}
