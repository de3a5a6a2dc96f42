package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SpareLinksTest {
    @TempDir
    Path vms;

    private Set<String> names() {
        return Set.of(vms.toFile().list());
    }

    @Test
    void removesLinkWithItsVmAlsoAfterRestart() throws IOException {
        SpareLinks links = new SpareLinks(vms);
        for (String vm : List.of("a", "b", "c")) {
            links.add("spare-" + vm, vm);
        }
        links.remove("a");
        assertEquals(Set.of("spare-b", "spare-c"), names());

        Files.createDirectory(vms.resolve("b"));
        SpareLinks later = new SpareLinks(vms);
        later.load();
        assertEquals(Set.of("b", "spare-b"), names());
        later.remove("b");
        assertEquals(Set.of("b"), names());
    }
}
