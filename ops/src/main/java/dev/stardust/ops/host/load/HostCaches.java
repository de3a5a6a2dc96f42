package dev.stardust.ops.host.load;

import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.scheduler.pressure.PressureHost;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.host.service.Drivers;
import dev.stardust.vm.host.service.MigrationCache;
import dev.stardust.vm.platform.DataLayout;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/** The caches that a host gives up when it is short of memory. The kernel reclaims its own page cache itself. */
public record HostCaches(
        Path data, HostTiers hostTiers, FileExecutor io, Drivers drivers, MigrationCache migrationCache)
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
            migrationCache.clear();
            // Only an encrypted host keeps its layer files in RAM.
            return DataLayout.isEncrypted(data) ? LayerFiles.removeUnused(data) : 0;
        });
    }
}
