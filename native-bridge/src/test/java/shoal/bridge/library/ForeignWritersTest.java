package shoal.bridge.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.device.KernelCache;

@DisabledOnOs(OS.WINDOWS)
class ForeignWritersTest {
    @TempDir
    Path directory;

    private Path folder(String name, String mode) throws IOException {
        return Files.setAttribute(
                Files.createDirectories(directory.toRealPath().resolve(name)), "unix:mode", Integer.parseInt(mode, 8));
    }

    private Path library(String folder, String mode) throws IOException {
        return Files.createFile(folder(folder, mode).resolve("a.so"));
    }

    @Test
    void aStickyFolderMayLieAboveALibrarysOwnButNotBeIt() throws IOException {
        Path shared = library("shared", "1777");
        assertEquals(shared.getParent() + " can be written by every account", ForeignWriters.of(shared));
        assertNull(ForeignWriters.of(library("shared/mine", "755")));
        assertNull(ForeignWriters.ofNewFileIn(folder("shared", "1777")));
    }

    @Test
    void aLinkIsJudgedByItsTarget() throws IOException {
        assertNotNull(
                ForeignWriters.of(Files.createSymbolicLink(directory.resolve("link.so"), library("open", "777"))));
    }

    @Test
    void anotherAccountsFolderOrGroupIsForeign() throws IOException {
        assumeTrue(Files.getOwner(directory).getName().equals("root"), "nobody else can give a file away");
        Path file = library("brew/lib", "755");
        Path brew = folder("brew", "775");
        assertNull(ForeignWriters.of(file));
        Files.setAttribute(brew, "unix:gid", 54321);
        assertEquals(brew + " can be written by the group 54321", ForeignWriters.of(file));
        Files.setAttribute(brew, "unix:uid", 54321);
        assertEquals(brew + " belongs to the account 54321", ForeignWriters.of(file));
    }

    @ParameterizedTest
    @CsvSource({
        "macos-aarch64, admin, '', true",
        "macos-aarch64, staff, '', false",
        "linux-x86_64, admin, '', false",
        "linux-x86_64, users, users:x:100:, false",
        "linux-x86_64, ann, ann:x:1000:, true",
        "linux-x86_64, ann, ann:x:1000:ann, true",
        "linux-x86_64, ann, 'ann:x:1000:ann,bob', false"
    })
    void aGroupMayWriteIfItIsTheUsersOwnOrAMacsAdministrators(String platform, String group, String line, boolean may) {
        assertEquals(may, UnixRights.isTrusted(group, "ann", platform, List.of("annex:x:7:bob", line)));
    }

    /** Any user may make a folder in C:\, and may change what is in such a folder. */
    @ParameterizedTest
    @CsvSource({
        "ABOVE, APPEND_DATA, false, true",
        "ABOVE, DELETE, true, true",
        "ABOVE, DELETE, false, false",
        "ABOVE, DELETE_CHILD, false, false",
        "ABOVE, WRITE_ACL, false, false",
        "CODE, WRITE_DATA, false, false",
        "CODE, READ_DATA, false, true"
    })
    void anAccessListMayLetOthersAddAboveButNotReplace(
            ForeignWriters.Part part, AclEntryPermission right, boolean isForHeirs, boolean isSafe) {
        UserPrincipal own = () -> "ann";
        UserPrincipal others = () -> "Users";
        AclEntry.Builder entry = AclEntry.newBuilder().setType(AclEntryType.ALLOW);
        List<AclEntry> list = List.of(
                entry.setPrincipal(own)
                        .setPermissions(AclEntryPermission.values())
                        .build(),
                entry.setPrincipal(others)
                        .setPermissions(right)
                        .setFlags(isForHeirs ? Set.of(AclEntryFlag.INHERIT_ONLY) : Set.of())
                        .build());
        assertEquals(isSafe ? null : "can be written by Users", WindowsRights.fault(own, list, part, Set.of(own)));
        assertEquals("belongs to the account Users", WindowsRights.fault(others, list, part, Set.of(own)));
        assertNotNull(WindowsRights.fault(own, List.of(), part, Set.of(own)));
    }

    @Test
    void librariesAreUnpackedAtHomeIfOthersCanSwapTemporaryFiles() throws IOException {
        Path home = folder("home", "700");
        Path sticky = folder("sticky", "1777");
        Path open = folder("open", "777");
        assertEquals(sticky, LibraryLoading.folder(sticky, home));
        assertEquals(home.resolve(".cache/shoal/native"), LibraryLoading.folder(open, home));
        assertEquals(open, LibraryLoading.folder(open, directory.resolve("absent")));
    }

    @Test
    void aBareNameMeansNoFileThatOthersCanWrite() throws IOException {
        String open = "" + library("open", "777").getParent();
        Path own = library("own", "755");
        assertEquals(
                own,
                InstalledLibrary.find("a.so", String.join(File.pathSeparator, "", ".", open, "" + own.getParent())));
        assertThrows(IllegalArgumentException.class, () -> InstalledLibrary.find("a.so", open));
    }

    @Test
    void compiledKernelsAreNotTakenFromAnOpenCache() throws IOException {
        assertNotNull(new KernelCache(library("own", "755").getParent()).findCode("a.so"));
        assertNull(new KernelCache(library("open", "777").getParent()).findCode("a.so"));
    }
}
