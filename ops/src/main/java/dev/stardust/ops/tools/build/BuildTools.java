package dev.stardust.ops.tools.build;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.util.List;

/** Checks that the external programs for building an image are installed, before the build starts. */
final class BuildTools {
    private static final String PURPOSE = "to build an image";

    private BuildTools() {}

    /**
     * Checks for the programs that turn a file tree into a disk image.
     *
     * @throws IOException naming the package to install
     */
    static void requireDiskMakers() throws IOException {
        Tool.run("e2fsprogs", PURPOSE, List.of(Tool.ofSystem("mke2fs"), "-V"));
        Tool.run("tar", PURPOSE, List.of("tar", "--version"));
        if (!ProcessUser.isRoot()) {
            Tool.run("fakeroot", PURPOSE, List.of("fakeroot", "--version"));
        }
    }

    /** Checks for the programs that build a Debian disk image. */
    static void requireDebianMakers() throws IOException {
        Tool.run("mmdebstrap", PURPOSE, List.of("mmdebstrap", "--version"));
        requireDiskMakers();
    }
}
