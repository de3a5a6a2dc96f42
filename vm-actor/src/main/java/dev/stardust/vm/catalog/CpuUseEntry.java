package dev.stardust.vm.catalog;

import java.util.HashMap;
import java.util.Map;

/**
 * A host's smoothed CPU load, under the cluster state key {@code cpu-use/ID}. It expires with the host's lease. All
 * figures are in millicores, that is, thousandths of one CPU.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param other the load of everything that is not listed
 * @param vms the busiest VMs, including those that have just left
 */
public record CpuUseEntry(int other, Map<String, Use> vms) {
    public static final CpuUseEntry NONE = new CpuUseEntry(0, Map.of());

    /** The CPU time that a VM got, and the time that it waited for a CPU. */
    public record Use(int used, int waiting) {
        public static final Use NONE = new Use(0, 0);

        /** Returns what the VM would use on an idle host. */
        public int wanted() {
            return used + waiting;
        }
    }

    public CpuUseEntry {
        vms = Map.copyOf(vms);
    }

    public int wanted(String vm) {
        return vms.getOrDefault(vm, Use.NONE).wanted();
    }

    /** Returns a host's last report. */
    public static CpuUseEntry of(Picture picture, String host) {
        return picture.find(Kind.CPU_USE, host).orElse(NONE);
    }

    /** Returns the load of all listed VMs. The report of a VM's previous host counts until its new host lists it. */
    public static Map<String, Use> ofVms(Picture picture) {
        Map<String, Use> all = new HashMap<>();
        picture.all(Kind.CPU_USE)
                .forEach((host, report) -> report.vms.forEach((vm, use) -> {
                    if (picture.isOn(vm, host) || !all.containsKey(vm)) {
                        all.put(vm, use);
                    }
                }));
        return all;
    }
}
