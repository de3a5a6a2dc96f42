package dev.stardust.hypervisor.libc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PageCacheTest {
    @Test
    void cacheOfAFileSystemInMemoryIsNotDroppable() throws IOException {
        for (Path path : List.of(Path.of("/dev/shm"), Path.of("/usr"))) {
            String type = Files.getFileStore(path).type();
            assertEquals(!Set.of("tmpfs", "ramfs").contains(type), PageCache.isDroppable(path), type);
        }
    }
}
