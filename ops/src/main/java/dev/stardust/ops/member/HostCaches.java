package dev.stardust.ops.member;

import dev.stardust.scheduler.pressure.PressureHost;
import dev.stardust.vm.image.LayerFiles;
import dev.stardust.vm.layout.DataLayout;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/** The caches that a host gives up when it is short of memory. The kernel reclaims its own page cache itself. */
record HostCaches(Member member, VmRuntime vms) implements PressureHost.Caches {
    @Override
    public long bytes() {
        return member.tiers().memory().usedBytes();
    }

    @Override
    public CompletionStage<?> drop() {
        return member.withFiles(() -> {
            member.tiers().memory().evictIdle(Duration.ZERO);
            vms.drivers().dropSpares();
            vms.leftMemories().clear();
            Path data = member.settings().data();
            // Only an encrypted host keeps its layer files in RAM.
            return DataLayout.isEncrypted(data) ? LayerFiles.removeUnused(data) : 0;
        });
    }
}
