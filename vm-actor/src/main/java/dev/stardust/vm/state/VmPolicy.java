package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SnapshotPolicy;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * The settings of a VM that are not part of its machine, and that its copies inherit.
 *
 * @param snapshots the snapshot schedule, or null
 * @param exposedPorts see {@link VmEntry#exposedPorts}
 */
public record VmPolicy(
        Map<String, String> labels,
        RunPolicy rules,
        SnapshotPolicy snapshots,
        @JsonInclude(JsonInclude.Include.NON_NULL) List<String> exposedPorts) {
    public static final VmPolicy NONE = new VmPolicy(null, null, null, null);

    public VmPolicy {
        labels = labels == null ? Map.of() : Collections.unmodifiableMap(new LinkedHashMap<>(labels));
        rules = rules == null ? RunPolicy.NONE : rules;
        exposedPorts = ExposedPorts.valid(exposedPorts);
    }

    public static VmPolicy of(VmEntry vm) {
        return new VmPolicy(vm.labels(), vm.rules(), vm.snapshots(), vm.exposedPorts());
    }

    /** Returns the part that a bundle carries. Restarts, placement and schedules are for each cluster to decide. */
    public VmPolicy portable() {
        return new VmPolicy(
                labels,
                RunPolicy.builder()
                        .gc(rules.gc())
                        .idleTimeoutS(rules.idleTimeoutS())
                        .build(),
                null,
                exposedPorts);
    }

    /**
     * Returns the entry of a copy with these settings.
     *
     * @param given whether the request for the copy sets a field of a deployment file, which then takes precedence
     */
    public VmEntry inheritedBy(VmEntry copy, Predicate<String> given) {
        boolean canSleep = SaveRestrictions.whySleepless(copy.spec()).isEmpty();
        RunPolicy merged = rules.inheritedBy(
                copy.ruled(),
                field -> given.test(field)
                        || (field.equals("restart") && copy.passing() != null)
                        || (field.equals("idleTimeout") && !canSleep));
        Map<String, String> all = new LinkedHashMap<>(labels);
        all.putAll(of(copy).labels());
        return copy.toBuilder()
                .exposedPorts(exposedPorts)
                .build()
                .labelled(all.isEmpty() ? null : all)
                .under(merged.equals(RunPolicy.NONE) ? null : merged)
                .scheduled(given.test("snapshots") ? copy.snapshots() : snapshots);
    }
}
