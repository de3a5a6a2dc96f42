package dev.stardust.vm.storage.bind;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class BindLocksTest {
    @TempDir
    Path host;

    private final BindLocks locks = new BindLocks();

    @BeforeEach
    void createDirectories() throws IOException {
        Files.createDirectories(host.resolve("data/in"));
        Files.createDirectories(host.resolve("data2"));
        Files.createSymbolicLink(host.resolve("link"), host.resolve("data/in"));
    }

    @AfterEach
    void releaseLocks() {
        locks.close();
    }

    private BindMount writing(String path) {
        return new BindMount(host.resolve(path).toString(), "/m", false);
    }

    private static ResolvedSpec spec(String name, Hypervisor hypervisor, BindMount mount) {
        return ResolvedSpec.builder().name(name).hypervisor(hypervisor).build().withDirectories(List.of(mount));
    }

    private void start(String name, BindMount mount) {
        locks.acquire(spec(name, Hypervisor.AUTO, mount));
    }

    @Test
    void aSecondWriterIsRefusedUntilTheFirstHasStopped() {
        start("a", writing("data"));
        start("a", writing("data"));

        for (String path : List.of("data", "data/in", "link", "")) {
            String message = assertThrows(ClusterException.class, () -> start("b", writing(path)))
                    .getMessage();
            assertTrue(message.contains("while VM a writes") && message.contains(":nolock"), message);
        }
        start("sibling", writing("data2"));
        start("reader", writing("data").asReadOnly());
        start("uploads", new BindMount(host.resolve("data").toString(), "/m", false, null, true));
        locks.release("a");
        start("b", writing("link"));
    }

    @ParameterizedTest
    @EnabledOnOs(OS.LINUX)
    @CsvSource({
        "data, AUTO, data, AUTO, true",
        "data, AUTO, link, AUTO, true",
        "data/in, AUTO, data, AUTO, true",
        "data/a, AUTO, data/a, AUTO, true",
        "data/a, AUTO, data, CONTAINER, true",
        "data, CONTAINER, data/a, AUTO, true",
        "data, CONTAINER, data/in, CONTAINER, false",
        "data/a, AUTO, data/b, AUTO, false",
        "data, AUTO, data2, AUTO, false"
    })
    void aWriterOfAnotherNodeOnThisMachineCountsUntilItStops(
            String first, Hypervisor firstKind, String second, Hypervisor secondKind, boolean refused)
            throws IOException {
        Files.createFile(host.resolve("data/a"));
        Files.createFile(host.resolve("data/b"));
        BindLocks otherNode = new BindLocks();
        otherNode.acquire(spec("a", firstKind, writing(first)));
        ResolvedSpec vm = spec("b", secondKind, writing(second));

        if (refused) {
            String message = assertThrows(ClusterException.class, () -> locks.acquire(vm))
                    .getMessage();
            assertTrue(message.contains("another node on this machine"), message);
            // The refused VM has left no mark.
            otherNode.acquire(spec("a", firstKind, writing(first)));
            otherNode.release("a");
        }
        locks.acquire(vm);
        otherNode.close();
    }

    @Test
    void containersShareTheirLocksOnlyWithEachOther() {
        locks.acquire(spec("a", Hypervisor.CONTAINER, writing("data")));
        locks.acquire(spec("b", Hypervisor.CONTAINER, writing("data")));

        assertThrows(ClusterException.class, () -> start("vm", writing("data")));
    }

    @Test
    void writersThatAlreadyRunAreAdoptedAndExcludeNewOnes() {
        locks.adopt(spec("a", Hypervisor.AUTO, writing("data")));
        locks.adopt(spec("b", Hypervisor.AUTO, writing("data")));
        locks.release("a");

        assertThrows(ClusterException.class, () -> start("c", writing("data")));
    }
}
