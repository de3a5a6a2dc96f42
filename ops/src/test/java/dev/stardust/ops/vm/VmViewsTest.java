package dev.stardust.ops.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.FolderMount;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

final class VmViewsTest {
    @Test
    void showsWhichHostDirectoriesNeedNoLocks() {
        Extras extras = Extras.NONE.withFolders(
                List.of(new FolderMount("/a", "/a", false), new FolderMount("/b", "/b", false, null, true)));

        assertEquals(
                Arrays.asList(null, true),
                VmViews.mounts(extras).stream().map(Vms.Mount::nolock).toList());
    }
}
