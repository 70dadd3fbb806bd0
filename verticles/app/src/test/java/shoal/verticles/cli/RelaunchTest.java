package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.library.BaseLibrary;

class RelaunchTest {
    @TempDir
    Path directory;

    @Test
    void notesAreUsedOnlyIfTheyAreOfThisJar() throws IOException {
        Path jar = Files.createFile(directory.resolve("shoal.jar"));
        Files.setLastModifiedTime(jar, FileTime.fromMillis(2_000_000));
        assertFalse(mentionNotes(Relaunch.moverFlags(jar)));
        Path notes = Files.createFile(directory.resolve(Relaunch.MOVER_NOTES));
        Files.setLastModifiedTime(notes, FileTime.fromMillis(1_000_000));
        assertFalse(mentionNotes(Relaunch.moverFlags(jar)), "notes of an older jar");
        Files.setLastModifiedTime(notes, FileTime.fromMillis(3_000_000));
        assertFalse(mentionNotes(Relaunch.moverFlags(jar)), "notes of a newer jar, over which this one was copied");
        Relaunch.dedicate(jar, notes);
        List<String> flags = Relaunch.moverFlags(jar);
        assertTrue(flags.contains("-XX:AOTCache=" + notes), flags.toString());
        assertEquals(flags.stream().distinct().toList(), flags);
        assertEquals(Relaunch.computingFlags(), Relaunch.roleFlags(jar));
        Path ofRoles = Files.createFile(directory.resolve(Relaunch.ROLE_NOTES));
        Relaunch.dedicate(jar, ofRoles);
        assertTrue(Relaunch.roleFlags(jar).contains("-XX:AOTCache=" + ofRoles));
        assertTrue(Relaunch.shortLivedFlags(jar).containsAll(Relaunch.roleFlags(jar)));

        Path ofMachines = Files.createFile(directory.resolve(Relaunch.MACHINE_NOTES));
        Relaunch.dedicate(jar, ofMachines);
        assertTrue(Relaunch.flags(jar, new String[] {"join"}).contains("-XX:AOTCache=" + ofMachines));
    }

    @Test
    void noCommandStartsWithVectorsWhereNativeCodeIs() {
        assumeTrue(BaseLibrary.isInBuild(), "without native code files are hashed by vectors");
        String vectors = "--add-modules=jdk.incubator.vector";
        Path jar = directory.resolve("shoal.jar");
        for (String command : List.of("fetch", "ls", "--version", "node", "up", "generate")) {
            assertFalse(Relaunch.flags(jar, new String[] {command}).contains(vectors), command);
        }

        assertTrue(Relaunch.isTransfer(new String[] {"seed", "file"}));
        assertFalse(Relaunch.isTransfer(new String[] {"ls"}), "it would load the transport in vain");
    }

    @Test
    void aFetchFromAWebServerGetsTheOptimisingCompiler() {
        assumeTrue(BaseLibrary.isInBuild(), "without native code every command gets it");
        assertEquals("1", topTier("fetch", "model.gguf", "--from", "127.0.0.1:7000"));
        assertEquals("4", topTier("fetch", "https://localhost/model.gguf"));
        assertEquals("4", topTier("fetch", "model.gguf", "--web-seed=https://localhost/"));
    }

    /** A JDK that renames one of them would lose the speed without a word. */
    @Test
    void theMethodsThatAreCompiledEarlyExist() throws ClassNotFoundException {
        List<String> named =
                Relaunch.WEB_FLAGS.stream().filter(flag -> flag.contains("::")).toList();
        assertFalse(named.isEmpty());
        for (String flag : named) {
            String[] parts = flag.split(",|::", -1);
            assertTrue(
                    Stream.of(Class.forName(parts[1]).getDeclaredMethods())
                            .anyMatch(method -> method.getName().equals(parts[2])),
                    flag);
        }
    }

    private String topTier(String... args) {
        String option = "-XX:TieredStopAtLevel=";
        return Relaunch.flags(directory.resolve("shoal.jar"), args).stream()
                .filter(flag -> flag.startsWith(option))
                .toList()
                .getLast()
                .substring(option.length());
    }

    private static boolean mentionNotes(List<String> flags) {
        return flags.stream().anyMatch(flag -> flag.startsWith("-XX:AOTCache"));
    }

    @Test
    void whatAnotherAccountHasPutBesideTheJarIsNotRun() throws IOException {
        Path jar = Files.createFile(directory.resolve("shoal.jar"));
        assumeTrue(Files.getOwner(jar).getName().equals("root"), "nobody else can give a file away");
        Path notes = Files.createFile(directory.resolve(Relaunch.MOVER_NOTES));
        Path libraries = Files.createDirectories(directory.resolve(Relaunch.LIBRARIES));
        Relaunch.dedicate(jar, notes);
        Relaunch.dedicate(jar, libraries);
        assertTrue(Relaunch.moverFlags(jar).contains("-Djava.library.path=" + libraries));

        Files.setAttribute(notes, "unix:uid", 65534);
        Files.setAttribute(directory.resolve(".shoal"), "unix:uid", 65534);
        String flags = Relaunch.moverFlags(jar).toString();
        assertFalse(flags.contains(directory.toString()), flags);
    }
}
