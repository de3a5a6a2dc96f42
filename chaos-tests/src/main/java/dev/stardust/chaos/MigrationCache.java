package dev.stardust.chaos;

import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/** The memory that a test cluster's node has cached of the VMs that have left it. */
public record MigrationCache(Member node) {
    private static final int TIMEOUT_MS = 120_000;

    /** Returns the names of the files, once the node has finished writing them. */
    public List<String> files() {
        LocalCluster.await(node.name() + " has cached the memory", TIMEOUT_MS, () -> list().stream()
                .noneMatch(name -> name.endsWith(".partial")));
        return list();
    }

    private List<String> list() {
        return Stream.ofNullable(DataLayout.migrationCache(node.data()).toFile().list())
                .flatMap(Stream::of)
                .toList();
    }

    public void clear() throws IOException {
        for (String name : files()) {
            FileTree.delete(DataLayout.migrationCache(node.data()).resolve(name));
        }
    }
}
