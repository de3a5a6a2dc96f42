package dev.stardust.scheduler.pressure;

import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryUseEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.Comparator;
import java.util.Map;
import java.util.stream.Collectors;

/** Builds a host's {@link MemoryUseEntry}, and decides when it is worth a write. Has no side effects. */
final class UseReport {
    /** For this long after its start, a VM counts with at least its estimate. */
    static final long SETTLE_MS = 10_000;

    /** Keeps the entry small. A VM that is not listed has less than this fraction of the host's use. */
    private static final int MAX_LISTED = 100;

    /** A change of less than one part in this many of the host's memory is not written. */
    private static final int CHANGE_DIVISOR = 100;

    private static final int MIN_CHANGE_MIB = 16;

    private UseReport() {}

    /** @param nowMs milliseconds since 1970 */
    static MemoryUseEntry of(
            ClusterState state,
            String host,
            MemoryMeter.Sample sample,
            Map<String, VmView> views,
            String shortage,
            long nowMs) {
        long revision = 0;
        long bytes = sample.usedBytes();
        for (String name : state.index().vmsOn(host)) {
            VmEntry vm = state.vms().get(name);
            revision = Math.max(revision, state.revisionOf(Kind.PLACEMENTS, name));
            VmView view = views.get(name);
            VmMemory measured = sample.vms().get(name);
            if (isStarting(view, nowMs)) {
                long expected = (long) Overcommit.needMib(state, vm, host) << 20;
                bytes += Math.max(0, expected - (measured == null ? 0 : measured.privateBytes()));
            } else if (measured == null && view.in(VmState.RUNNING)) {
                bytes += (long) state.reservedMib(vm, host) << 20;
            }
        }
        Map<String, Integer> largest = sample.vms().entrySet().stream()
                .sorted(Comparator.comparingLong(vm -> -vm.getValue().privateBytes()))
                .limit(MAX_LISTED)
                .collect(Collectors.toMap(
                        Map.Entry::getKey, vm -> (int) (vm.getValue().privateBytes() >> 20)));
        return new MemoryUseEntry(revision, (int) (bytes >> 20), largest, shortage);
    }

    private static boolean isStarting(VmView view, long nowMs) {
        return view == null
                || view.in(VmState.STARTING, VmState.INCOMING)
                || (view.in(VmState.RUNNING) && nowMs - view.sinceMs() < SETTLE_MS);
    }

    static boolean differs(MemoryUseEntry stored, MemoryUseEntry now, int hostMib) {
        int stepMib = hostMib / CHANGE_DIVISOR;
        return stored.revision() != now.revision()
                || !stored.shortage().equals(now.shortage())
                || Math.abs(stored.usedMib() - now.usedMib()) > stepMib
                || now.largestMib().entrySet().stream()
                        .anyMatch(vm -> vm.getValue() - stored.largestMib().getOrDefault(vm.getKey(), 0) > stepMib);
    }

    /** Returns whether a VM's use has changed by a quarter. {@code stored} may be null. */
    static boolean differsInVms(MemoryUseEntry stored, MemoryUseEntry now) {
        return now.largestMib().entrySet().stream().anyMatch(vm -> {
            Integer before = stored == null ? null : stored.largestMib().get(vm.getKey());
            return before == null || Math.abs(vm.getValue() - before) > Math.max(MIN_CHANGE_MIB, before / 4);
        });
    }
}
