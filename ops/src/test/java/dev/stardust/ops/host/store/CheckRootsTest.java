package dev.stardust.ops.host.store;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.state.Kind;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class CheckRootsTest {
    @Test
    void ownersAreNamedAsUsersKnowThem() {
        assertEquals(Optional.of("image library/debian"), CheckRoots.nameOf(Kind.IMAGES.key("library/debian")));
        assertEquals(Optional.of("snapshot web-1"), CheckRoots.nameOf(Kind.SNAPSHOTS.key("web-1")));
        assertEquals(Optional.of("VM web"), CheckRoots.nameOf(Kind.MEMORIES.key("web")));
        assertEquals(Optional.of("volume db"), CheckRoots.nameOf(Kind.REPLICAS.key("db")));
        assertEquals(Optional.of("VM db"), CheckRoots.nameOf(Kind.REPLICAS.key("@db/1/0/abc")));
        assertEquals(Optional.of("volume snapshot db@old"), CheckRoots.nameOf(Kind.VOLUME_SNAPSHOTS.key("db@old")));
        assertEquals(Optional.of("secret version tls@0a"), CheckRoots.nameOf(Kind.SECRET_VERSIONS.key("tls@0a")));
        assertEquals(Optional.empty(), CheckRoots.nameOf(Kind.FIRST_READS.key("abc")));
    }
}
