package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.MachineOptions;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

final class VmViewsTest {
    @Test
    void showsWhichHostDirectoriesNeedNoLocks() {
        MachineOptions extras = MachineOptions.NONE.withDirectories(
                List.of(new BindMount("/a", "/a", false), new BindMount("/b", "/b", false, null, true)));

        assertEquals(
                Arrays.asList(null, true),
                VmViews.mounts(extras).stream().map(Vms.Mount::nolock).toList());
    }
}
