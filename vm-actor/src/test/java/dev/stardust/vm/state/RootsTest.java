package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.StoredBootFile;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RootsTest {
    private final Roots roots = new Roots();

    private void add(String key, String value) {
        roots.add(new Entry(key, value, 1, 1, ""));
    }

    @ParameterizedTest
    @CsvSource({"of-a-later-version/x, {}", "vms/a, {"})
    void unknownOrUnreadableEntryStopsCollection(String key, String value) {
        String message =
                assertThrows(ClusterException.class, () -> add(key, value)).getMessage();
        assertTrue(message.contains("freed nothing") && message.contains(key), message);
    }

    /** A new table stops every collection until {@link Roots} reads it, or lists it as having no chunks. */
    @Test
    void everyTableIsEitherReadForRootsOrKnownToHaveNone() throws IllegalAccessException {
        Set<String> withChunks = new TreeSet<>();
        for (Field field : Kind.class.getFields()) {
            if (field.get(null) instanceof Kind<?> kind && Roots.mayNameChunks(kind.key("x"))) {
                withChunks.add(field.getName());
            }
        }
        assertEquals(
                "BASES BOOTS DEPLOYMENT_SNAPSHOTS FIRST_READS IMAGES IMAGE_LOADS KERNELS MEMORIES REPLICAS RESIZES RESTORES"
                        + " REVISIONS ROLLOUT_STEPS SECRET_VERSIONS SNAPSHOTS SNAPSHOT_FILES VMS VOLUMES VOLUME_SNAPSHOTS",
                String.join(" ", withChunks));
    }

    @Test
    void unreadableManifestStopsCollectionAndNamesItsOwner() {
        add("placements/a", "{}");
        assertEquals(List.of(), roots.told());
        roots.manifest("ab".repeat(ChunkId.BYTES), "images/lost");
        IOException stopped = assertThrows(
                IOException.class,
                () -> roots.forEach(
                        id -> {
                            throw new ChunkMissingException(id);
                        },
                        id -> {}));
        assertTrue(stopped.getMessage().contains("images/lost"), stopped.getMessage());
    }

    @Test
    void kernelFromABundleIsRetained() {
        Boot boot = Boot.of(new StoredBootFile("cd".repeat(ChunkId.BYTES), false).name(), "");
        roots.add(
                ResolvedSpec.builder()
                        .name("web")
                        .memoryMib(64)
                        .cpus(Cpus.ONE)
                        .boot(boot)
                        .disks(List.of())
                        .networks(List.of())
                        .extras(MachineOptions.NONE)
                        .hypervisor(Hypervisor.AUTO)
                        .build(),
                "vms/web");
        IOException stopped = assertThrows(
                IOException.class,
                () -> roots.forEach(
                        id -> {
                            throw new ChunkMissingException(id);
                        },
                        id -> {}));
        assertTrue(stopped.getMessage().contains("vms/web"), stopped.getMessage());
    }
}
