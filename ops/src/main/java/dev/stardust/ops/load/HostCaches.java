package dev.stardust.ops.load;

import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.tier.HostTiers;
import dev.stardust.scheduler.pressure.PressureHost;
import dev.stardust.vm.actor.Drivers;
import dev.stardust.vm.actor.LeftMemories;
import dev.stardust.vm.image.LayerFiles;
import dev.stardust.vm.layout.DataLayout;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/** The caches that a host gives up when it is short of memory. The kernel reclaims its own page cache itself. */
public record HostCaches(Path data, HostTiers hostTiers, FileExecutor io, Drivers drivers, LeftMemories leftMemories)
        implements PressureHost.Caches {
    @Override
    public long bytes() {
        return hostTiers.memory().usedBytes();
    }

    @Override
    public CompletionStage<?> drop() {
        return io.submit(() -> {
            hostTiers.memory().evictIdle(Duration.ZERO);
            drivers.dropSpares();
            leftMemories.clear();
            // Only an encrypted host keeps its layer files in RAM.
            return DataLayout.isEncrypted(data) ? LayerFiles.removeUnused(data) : 0;
        });
    }
}
