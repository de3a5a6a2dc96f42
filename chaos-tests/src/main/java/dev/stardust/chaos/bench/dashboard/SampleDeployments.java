package dev.stardust.chaos.bench.dashboard;

import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.stream.Collectors;

/** Generates the VMs of the benchmark, in deployments of mixed sizes. Every run gets the same ones. */
final class SampleDeployments {
    private static final int[] REPLICAS = {5, 10, 20, 50, 100};
    private static final int[] MEMORY_MIB = {256, 512, 512, 1024, 1024, 2048, 4096, 8192};

    /** The node checks that these VMs could fail over, which is work that the page causes. */
    private static final RunPolicy RESTARTING =
            RunPolicy.builder().restart(RunPolicy.Restart.ALWAYS).build();

    private SampleDeployments() {}

    static List<VmEntry> vms(int count) {
        SplittableRandom random = new SplittableRandom(1);
        List<VmEntry> vms = new ArrayList<>();
        for (int number = 1; vms.size() < count; number++) {
            String deployment = "app" + number;
            int replicas = Math.min(count - vms.size(), REPLICAS[random.nextInt(REPLICAS.length)]);
            int memoryMib = MEMORY_MIB[random.nextInt(MEMORY_MIB.length)];
            for (int replica = 1; replica <= replicas; replica++) {
                ResolvedSpec spec = ResolvedSpec.builder()
                        .name(deployment + "-web-" + replica)
                        .memoryMib(memoryMib)
                        .cpus(Cpus.ONE)
                        .boot(Boot.TEST_GUEST)
                        .build()
                        .withId(UUID.randomUUID().toString().replace("-", ""));
                vms.add(VmEntry.builder()
                        .spec(spec)
                        .deployment(deployment)
                        .rules(RESTARTING)
                        .build());
            }
        }
        return vms;
    }

    /** Returns the entries of the VMs' deployments. */
    static List<Op> deployments(List<VmEntry> vms) {
        List<Op> ops = new ArrayList<>();
        vms.stream()
                .collect(Collectors.groupingBy(VmEntry::deployment, Collectors.summingInt(vm -> 1)))
                .forEach((name, size) -> {
                    String file = "name: " + name + "\nvms:\n  web:\n    replicas: " + size + "\n";
                    ops.add(new DeploymentEntry(size, null).put(name));
                    ops.add(Kind.REVISIONS.put(
                            Revision.name(name, 1),
                            Revision.of("stardust.yaml", file, Map.of("web", size), "", false, Set.of())));
                });
        return ops;
    }
}
