package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.DeploymentSpec;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class MergedFileTest {
    private static final String OLD =
            "{name: s, vms: [{name: web, image: old}, {name: db, image: old}, {name: gone, image: old}]}";
    private static final String NEW =
            """
            name: s
            vms:
              - {name: web, image: new, dependsOn: [db, cache]}
              - {name: db, image: new}
              - {name: cache, image: new, dependsOn: {disk: started}}
              - {name: disk, image: new}
              - {name: other, image: new}
            """;

    private static List<String> images(MergedFile merged) {
        return DeploymentSpec.parse("merged.yaml", merged.text()).vms().stream()
                .map(vm -> vm.name() + "=" + vm.disks().get(0).image())
                .sorted()
                .toList();
    }

    @Test
    void takesTheNamedEntriesAndOnlyTheirMissingDependencies() {
        MergedFile merged = MergedFile.of("new.yaml", NEW, "old.yaml", OLD, Set.of("web"));

        assertEquals(List.of("cache=new", "db=old", "disk=new", "gone=old", "web=new"), images(merged));
        assertEquals(Set.of("web", "cache", "disk"), merged.taken());
    }

    @Test
    void aFirstDeployTakesAllDependencies() {
        assertEquals(
                List.of("cache=new", "db=new", "disk=new", "web=new"),
                images(MergedFile.of("new.yaml", NEW, null, null, Set.of("web"))));
    }

    @Test
    void refusesAnEntryThatTheNewFileLacks() {
        String message = assertThrows(
                        ClusterException.class, () -> MergedFile.of("new.yaml", NEW, "old.yaml", OLD, Set.of("cach")))
                .getMessage();

        assertTrue(message.contains("no such entry; did you mean cache?"), message);
    }
}
