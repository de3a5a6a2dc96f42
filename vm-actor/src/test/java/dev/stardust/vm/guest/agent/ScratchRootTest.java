package dev.stardust.vm.guest.agent;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the agent's code for images that lack the usual files, with a directory as the root. */
class ScratchRootTest {
    @TempDir
    static Path build;

    @TempDir
    Path root;

    @BeforeAll
    static void compile() throws IOException {
        Path main = Files.writeString(
                build.resolve("main.c"),
                """
                #include "resolver.h"
                #include "skeleton.h"
                #include "users.h"
                #include <stdio.h>
                #include <unistd.h>
                int main(void) {
                    struct user user;
                    if (chroot(".") < 0 || !user_find("root:root", &user)) return 1;
                    skeleton_create("/");
                    resolver_write_name("box");
                    printf("%u:%u %s\\n", user.uid, user.gid, user.home);
                }
                """);
        Tool.run(
                "gcc",
                "in a test",
                List.of(
                        "gcc",
                        "-iquote",
                        "src/agent",
                        "-o",
                        build + "/boot",
                        main.toString(),
                        "src/agent/folders.c",
                        "src/agent/resolver.c",
                        "src/agent/skeleton.c",
                        "src/agent/users.c"));
    }

    private String bootAfter(String preparation) throws IOException {
        String script = "cd \"$1\"; umask 077; " + preparation
                + "; unshare --map-root-user \"$2/boot\"; stat -c '%n %A' etc etc/mtab tmp";
        return Tool.run(
                "util-linux", "in a test", List.of("sh", "-ec", script, "sh", root.toString(), build.toString()));
    }

    @Test
    void emptyRootGetsTheUsualFilesAndARootUser() throws IOException {
        assertEquals("0:0 /\netc drwxr-xr-x\netc/mtab lrwxrwxrwx\ntmp drwxrwxrwt", bootAfter("true"));
        assertEquals("127.0.0.1 localhost\n::1 localhost\n", Files.readString(root.resolve("etc/hosts")));
    }

    @Test
    void filesOfTheImageStayUnchanged() throws IOException {
        assertEquals(
                "0:0 /root\netc drwx------\netc/mtab -rw-------\ntmp drwx------",
                bootAfter("mkdir etc tmp root; touch etc/mtab"));
    }
}
