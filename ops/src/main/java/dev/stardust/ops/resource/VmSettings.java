package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/**
 * The settings of a VM beyond {@link Vms.Made}, named as in a deployment file where that name is free. A setting that
 * has its default is missing.
 *
 * @param secrets the host file or the cluster's secret for each file in /run/secrets, not its content
 * @param files the secret that is mounted at each path
 * @param readOnly whether the root file system is read-only
 * @param exposedPorts the ports that its image exposes, such as {@code 80/tcp}
 * @param optionalDevices the setting of each optional device, such as {@code rng}
 * @param durability that of the VM's own disks
 * @param requestedHypervisor the hypervisor or runtime that the VM needs
 * @param pinnedHost the host that the VM must run on
 */
public record VmSettings(
        Map<String, String> env,
        String workdir,
        String user,
        Map<String, String> secrets,
        Map<String, String> files,
        HealthCheck healthCheck,
        String hostname,
        Map<String, String> hosts,
        List<String> dns,
        Map<String, String> tmpfs,
        Boolean readOnly,
        Integer stopSignal,
        String boot,
        String isoEntry,
        List<BootModule> modules,
        List<Network> networks,
        List<String> exposedPorts,
        Map<String, String> optionalDevices,
        Boolean dedup,
        @OneOf({"local", "replicated"}) String durability,
        @OneOf({"strict"}) String isolation,
        String requestedHypervisor,
        String pinnedHost,
        String spread,
        Placement placement,
        Integer priority,
        Boolean rebalance,
        @OneOf({"image", "snapshot", "host"}) String restartFrom,
        Integer idleTimeoutS,
        Gc gc,
        Schedule snapshots,
        Map<String, String> dependsOn,
        Boolean job,
        Boolean freshDisk,
        Integer minCopies,
        Boolean recreate,
        String schedule,
        String timeZone,
        Map<String, String> ulimits,
        Map<String, String> sysctls,
        List<String> capAdd,
        List<String> capDrop,
        Boolean noNewPrivileges,
        Boolean init,
        Integer reservedMemoryMib,
        Log log,
        List<Http> http) {
    /** The requests that the ingress passes to a port of the VM. */
    public record Http(List<String> hosts, String path, int port) {}

    /** The size of a VM's log, and whether it also goes to the host's journal. */
    public record Log(int sizeMib, boolean journal) {}

    /** A command that tests the guest's workload. */
    public record HealthCheck(
            List<String> command, int intervalS, int timeoutS, int retries, Integer startPeriodS, Boolean restart) {}

    /** A module of a Multiboot kernel. */
    public record BootModule(String path, String args) {}

    /** A network interface. Without {@code bridge} and {@code cluster}, which lists the networks it joins, it uses NAT. */
    public record Network(
            String name,
            String bridge,
            List<String> cluster,
            String mac,
            int mtu,
            Integer limitMbits,
            Boolean detached) {}

    /** The constraints on the VM's host. */
    public record Placement(Map<String, String> require, Map<String, String> prefer, String with, Boolean apart) {}

    /** When the guest's garbage is collected. */
    public record Gc(int idleS, List<String> before, int timeoutS) {}

    /** The schedule, retention and content of automatic snapshots. */
    public record Schedule(
            long everyS,
            int keepLast,
            int keepHourly,
            int keepDaily,
            boolean quiesce,
            @OneOf({"all", "disks"}) String include,
            Integer level,
            Boolean includeDevices) {}
}
