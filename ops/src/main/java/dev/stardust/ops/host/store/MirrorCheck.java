package dev.stardust.ops.host.store;

import dev.stardust.ops.resource.Upkeep;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.storage.mirror.core.ScrubResult;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Compares the copies of the replicated volumes and disks that this host leads. */
public record MirrorCheck(HostMirrors mirrors) {
    /** @param repaired the number of regions */
    record Result(long repaired, List<String> mismatches, List<String> skipped) {
        Upkeep.HostCheck addedTo(Upkeep.HostCheck chunks) {
            String problem = chunks.problem().isEmpty() && !skipped.isEmpty()
                    ? "a standby of " + String.join(", ", skipped) + " was not available. Run the check again"
                    : chunks.problem();
            return new Upkeep.HostCheck(
                    chunks.host(),
                    chunks.readBytes(),
                    chunks.damaged() + repaired,
                    chunks.restored() + repaired,
                    chunks.surplusBytes(),
                    chunks.lostChunks(),
                    chunks.lost(),
                    problem,
                    mismatches);
        }
    }

    /** Blocks. A rate of 0 sets no limit. */
    Result run(long bytesPerSecond, BooleanSupplier cancelled) {
        long pauseMs = bytesPerSecond == 0
                ? 0
                : TimeUnit.SECONDS.toMillis(RegionLayout.STANDARD.regionBytes()) / bytesPerSecond;
        long repaired = 0;
        List<String> mismatches = new ArrayList<>();
        List<String> skipped = new ArrayList<>();
        for (Map.Entry<String, Optional<ScrubResult>> mirror :
                mirrors.scrub(pauseMs, cancelled).entrySet()) {
            String name = DiskReplicas.describe(mirror.getKey());
            Optional<ScrubResult> result = mirror.getValue();
            repaired += result.map(ScrubResult::repaired).orElse(0);
            result.filter(found -> found.undecided() > 0)
                    .ifPresent(found -> mismatches.add(name + ": " + found.mismatch()));
            if (result.filter(ScrubResult::complete).isEmpty()) {
                skipped.add(name);
            }
        }
        return new Result(repaired, mismatches, skipped);
    }
}
