package dev.stardust.ops.node.metrics;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.VmView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class GaugeCollectorTest {
    private static final Duration LONG = Duration.ofMinutes(1);

    private static Map<String, Double> values(CompletableFuture<Samples> samples) {
        return samples.join().all().stream()
                .collect(Collectors.toMap(Samples.Sample::name, Samples.Sample::value, Double::sum));
    }

    @Test
    void failedReadReportsNoPartialValues() {
        GaugeCollector collector = new GaugeCollector("store", out -> {
            out.add("chunks", "", 7);
            throw new IllegalStateException("closed");
        });
        assertEquals(Map.of("collector_success", 0.0), values(collector.collect(Runnable::run, LONG)));
    }

    @Test
    void blockedReadOccupiesOneThreadAndRecovers() {
        GaugeCollector collector = new GaugeCollector("store", out -> out.add("chunks", "", 7));
        List<Runnable> blocked = new ArrayList<>();
        for (int scrape = 0; scrape < 3; scrape++) {
            assertEquals(Map.of("collector_success", 0.0), values(collector.collect(blocked::add, Duration.ZERO)));
        }
        assertEquals(1, blocked.size());
        blocked.get(0).run();
        assertEquals(Map.of("collector_success", 1.0, "chunks", 7.0), values(collector.collect(Runnable::run, LONG)));
    }

    @Test
    void onlyRunningVmsCountAsUnhealthy() {
        List<VmView> vms = List.of(vm("running", "unhealthy"), vm("running", "healthy"), vm("stopped", "unhealthy"));
        GaugeCollector collector = new GaugeCollector("vms", out -> MemberGauges.vms(vms, out));
        assertEquals(
                Map.of("collector_success", 1.0, "vms", 3.0, "vms_unhealthy", 1.0),
                values(collector.collect(Runnable::run, LONG)));
    }

    private static VmView vm(String state, String health) {
        return new VmView("vm", state, "", 1, 0, "", 0, "", new GuestView(true, health), null, false, 0);
    }
}
