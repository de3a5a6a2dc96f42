package dev.stardust.vm.storage.bind;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UserNamespacesTest {
    private static final String DENIED = "echo 'unshare: write failed /proc/self/uid_map' >&2; exit 1";
    private static final String APPARMOR = "kernel/apparmor_restrict_unprivileged_userns";

    @TempDir
    Path dir;

    private UserNamespaces host(String unshareScript, String sysctl, String value) throws IOException {
        Path unshare = Files.writeString(dir.resolve("unshare"), "#!/bin/sh\n" + unshareScript + "\n");
        assertTrue(unshare.toFile().setExecutable(true));
        Files.createDirectories(dir.resolve(sysctl).getParent());
        Files.writeString(dir.resolve(sysctl), value + "\n");
        return new UserNamespaces(unshare, dir);
    }

    @ParameterizedTest
    @CsvSource({
        APPARMOR + ", 1, AppArmor, kernel.apparmor_restrict_unprivileged_userns=0",
        "kernel/unprivileged_userns_clone, 0, only to root, kernel.unprivileged_userns_clone=1",
        "user/max_user_namespaces, 0, allows none, user.max_user_namespaces=15000"
    })
    void reportsRestrictionWithItsRemedy(String sysctl, String value, String cause, String setting) throws IOException {
        String text = assertThrows(IOException.class, host(DENIED, sysctl, value)::command)
                .getMessage();
        assertTrue(text.contains(cause) && text.endsWith("sudo sysctl -w " + setting), text);
    }

    @Test
    void anotherFailureIsQuotedAndNotBlamedOnAppArmor() throws IOException {
        String text = assertThrows(IOException.class, host(DENIED, APPARMOR, "0")::command)
                .getMessage();
        assertTrue(text.contains("write failed /proc/self/uid_map") && !text.contains("AppArmor"), text);
    }

    @Test
    void aProfileThatAllowsTheNamespaceIsEnough() throws IOException {
        assertTrue(host("exit 0", APPARMOR, "1").command().contains("--map-auto"));
    }

    @Test
    void withoutSubordinateIdsOnlyRootIsMapped() throws IOException {
        assertFalse(host("[ \"$3\" != --map-auto ]", APPARMOR, "0").command().contains("--map-auto"));
    }
}
