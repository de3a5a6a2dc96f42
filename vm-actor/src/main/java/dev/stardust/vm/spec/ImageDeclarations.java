package dev.stardust.vm.spec;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/** Applies an image's {@code HEALTHCHECK} and {@code VOLUME} to a VM that asks for them. */
public final class ImageDeclarations {
    private static final int DOCKER_SECONDS = 30;
    private static final int DOCKER_FAILURES = 3;

    private ImageDeclarations() {}

    /** Applies the field {@code config} of an image's OCI configuration, which may be a missing node. */
    public static VmSpec applied(VmSpec vm, JsonNode config) {
        HealthCheck health = vm.workload().health();
        VmSpec checked = health == null || !health.command().isEmpty()
                ? vm
                : vm.with(vm.workload().toBuilder()
                        .health(health(health, config.path("Healthcheck")))
                        .build());
        return vm.extras().imageVolumes() == null
                ? checked
                : checked.toBuilder()
                        .extras(vm.extras().toBuilder()
                                .volumes(volumes(vm, config.path("Volumes")))
                                .imageVolumes(null)
                                .build())
                        .build();
    }

    /** Returns null if the image has no check. */
    private static HealthCheck health(HealthCheck own, JsonNode declared) {
        List<String> test =
                declared.path("Test").valueStream().map(JsonNode::asText).toList();
        if (test.size() < 2 || !List.of("CMD", "CMD-SHELL").contains(test.get(0))) {
            return null;
        }
        List<String> words = test.subList(1, test.size());
        int failures = declared.path("Retries").asInt();
        return new HealthCheck(
                test.get(0).equals("CMD") ? words : List.of("/bin/sh", "-c", String.join(" ", words)),
                own.intervalS() > 0 ? own.intervalS() : seconds(declared.path("Interval"), DOCKER_SECONDS),
                own.timeoutS() > 0 ? own.timeoutS() : seconds(declared.path("Timeout"), DOCKER_SECONDS),
                own.retries() > 0
                        ? own.retries()
                        : failures > 0 ? Math.min(failures, WorkloadFields.MAX_RETRIES) : DOCKER_FAILURES,
                own.startPeriodS() != null ? own.graceS() : seconds(declared.path("StartPeriod"), 0),
                own.restart());
    }

    private static int seconds(JsonNode nanoseconds, int otherwise) {
        return nanoseconds.asLong() <= 0
                ? otherwise
                : (int) Math.min(Math.ceil(nanoseconds.asLong() / 1e9), WorkloadFields.MAX_SECONDS);
    }

    /** Returns the paths in the field {@code Volumes} of an image's configuration that can get a volume. */
    public static Set<String> volumePaths(JsonNode declared) {
        Set<String> paths = new TreeSet<>();
        declared.fieldNames().forEachRemaining(path -> paths.add(path.replaceFirst("/+$", "")));
        // /var/run is a link to /run, which is in memory.
        paths.removeIf(path -> !VolumeMount.wrongPath(path).isEmpty() || (path + "/").startsWith("/var/run/"));
        return paths;
    }

    private static List<VolumeMount> volumes(VmSpec vm, JsonNode declared) {
        Set<String> paths = volumePaths(declared);
        paths.removeIf(vm.workload().guest()::hides);
        vm.extras().mountPoints().forEach(paths::remove);
        vm.workload().secretUses().stream()
                .filter(use -> use.file() != null)
                .forEach(use -> paths.remove(use.file().path()));
        List<VolumeMount> all = new ArrayList<>(vm.extras().volumes());
        Boolean replicated = MachineOptions.REPLICATED.equals(vm.extras().imageVolumes()) ? true : null;
        paths.forEach(path -> all.add(new VolumeMount(
                VolumeMount.nameFor(vm.name(), path), path, false, 0, null, null, replicated, null, true)));
        if (paths.size() + vm.extras().mountPoints().size() > VmLimits.MAX_MOUNTS) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "VM " + vm.name() + " would have more than " + VmLimits.MAX_MOUNTS
                            + " mounts with the volumes that its image declares: remove a mount, or 'imageVolumes'");
        }
        return all;
    }
}
