package dev.stardust.ops.workload.vm;

import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Details;
import dev.stardust.ops.resource.Vms.Device;
import dev.stardust.ops.resource.Vms.Made;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Converts a VM's entry and its host's report to API responses. */
public final class VmViews {
    private VmViews() {}

    static String hostOf(ClusterState state, String vm) {
        Placement placement = state.placements().get(vm);
        return placement == null ? "" : placement.host();
    }

    /**
     * Describes a VM for {@code inspect}.
     *
     * @param views the host's report of its VMs, or null if the host did not respond
     * @param refused the host's count of the VM's refused traffic, or null
     */
    public static Details details(
            Liveness liveness,
            ClusterState state,
            String vm,
            Map<String, VmView> views,
            NetworkRequest.Response refused) {
        Vm described = describe(liveness, state, vm, views);
        VmEntry entry = state.vms().get(vm);
        DeploymentStatus status = entry.deployment().isEmpty() ? null : DeploymentStatus.of(state, entry.deployment());
        Shape shape = entry.spec().extras().shape();
        VmView view = views == null ? null : views.get(vm);
        boolean restartPending = view != null && view.reasonCode() == ReasonCode.RESTART_PENDING;
        return new Details(
                described,
                configuration(state, entry.spec(), described.hypervisor()),
                entry.passing(),
                entry.spec().id(),
                status == null ? null : status.revisionOf(state, entry),
                status == null ? null : status.isUpToDate(entry),
                entry.outdated().isEmpty() ? null : entry.outdated(),
                shape.maxCpus() == 0 ? null : shape.maxCpus(),
                shape.maxMemoryMib() == 0 ? null : shape.maxMemoryMib(),
                shape.sockets() == 1 ? null : sockets(entry.spec()),
                status == null ? null : entry.drift(),
                VmSettingsView.of(entry),
                restartPending ? true : null,
                view == null || view.run() == null || view.run().after() == null
                        ? null
                        : view.run().after().exitCode(),
                entry.spec().linux() != null ? true : null,
                view == null ? null : view.guest().held(),
                NetworkMember.find(state, vm)
                        .map(joined -> NetworkViews.membership(joined, refused))
                        .orElse(null));
    }

    private static List<Vms.CpuSocket> sockets(ResolvedSpec vm) {
        List<Integer> cpus = vm.extras().shape().cpusPerSocket(vm.cpus().count());
        List<Integer> memory = vm.extras().shape().memoryPerNode(vm.memoryMib());
        return IntStream.range(0, cpus.size())
                .mapToObj(i -> new Vms.CpuSocket(cpus.get(i), memory.get(i)))
                .toList();
    }

    /** Describes the VM's kernel for display. */
    private static String kernel(ClusterState state, ResolvedSpec spec) {
        if (spec.linux() == null) {
            return spec.boot().kernel() == null
                    ? "built-in test guest"
                    : bootFile(spec.boot().kernel());
        }
        if (spec.hypervisor() == Hypervisor.CONTAINER) {
            return "the host's kernel";
        }
        String manifest = spec.linux().kernel().manifest();
        return state.kernels().byName().entrySet().stream()
                .filter(kernel -> kernel.getValue().image().manifest().equals(manifest))
                // Imports of one kernel may differ only in their signatures.
                .sorted(Comparator.comparing(
                        kernel -> !kernel.getValue().image().equals(spec.linux().kernel())))
                .map(kernel -> kernel.getKey() + " (Linux " + kernel.getValue().version() + ")")
                .findFirst()
                .orElse("the kernel in its image");
    }

    private static String bootFile(String file) {
        return StoredBootFile.named(file).isPresent() ? "the file in its bundle" : file;
    }

    static String image(ClusterState state, String manifest) {
        return state.all(Kind.IMAGES).entrySet().stream()
                .filter(image -> image.getValue().manifests().stream().anyMatch(id -> id.equals(manifest)))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(null);
    }

    /**
     * Describes a VM's configuration.
     *
     * @param hypervisor the hypervisor that runs the VM, or null if it is not running
     */
    public static Made configuration(ClusterState state, ResolvedSpec spec, String hypervisor) {
        Workload workload = spec.workload();
        return new Made(
                kernel(state, spec),
                spec.boot().initrd() == null ? "" : bootFile(spec.boot().initrd()),
                spec.boot().args(),
                workload == null ? null : String.join(" ", workload.command()),
                workload == null ? null : workload.terminal(),
                workload == null ? null : workload.input(),
                workload == null ? null : workload.guest().patienceS(),
                spec.cpus().count(),
                spec.cpus().template().name(),
                spec.base() == null ? "" : spec.base(),
                IntStream.range(0, spec.disks().size())
                        .mapToObj(i -> disk(state, spec, i))
                        .toList(),
                mounts(spec.extras()),
                ports(spec, hypervisor),
                MemoryViews.settings(spec));
    }

    private static Vms.Disk disk(ClusterState state, ResolvedSpec spec, int index) {
        ResolvedSpec.Disk disk = spec.disks().get(index);
        String serial = Shape.disk(index);
        return new Vms.Disk(
                image(state, disk.origin()),
                disk.origin(),
                disk.readOnly(),
                serial,
                VmSettingsView.unless(0, disk.limit().mibPerSecond()),
                VmSettingsView.unless(0, disk.limit().iops()),
                VmSettingsView.unless(false, !spec.extras().shape().isAttached(serial)));
    }

    /**
     * Without an explicit address, QEMU listens on loopback only, and Stardust's own networks listen on all addresses.
     */
    public static List<Vms.Port> ports(ResolvedSpec spec, String hypervisor) {
        String usual = hypervisor == null ? null : hypervisor.startsWith("qemu") ? "127.0.0.1" : "0.0.0.0";
        Stream<Vms.Port> nat = spec.networks().stream()
                .flatMap(network -> network.ports().stream())
                .map(port -> new Vms.Port(
                        port.address() == null ? usual : port.address(),
                        port.hostPort(),
                        port.guestPort(),
                        port.transport()));
        return Stream.concat(spec.clusterInterface().stream().flatMap(NetworkViews::ports), nat)
                .toList();
    }

    static List<Vms.Mount> mounts(MachineOptions extras) {
        Stream<Vms.Mount> volumes = extras.volumes().stream()
                .map(volume -> new Vms.Mount(
                        volume.name(),
                        null,
                        volume.path(),
                        volume.readOnly(),
                        volume.serial(),
                        volume.replicated(),
                        volume.dedup(),
                        null));
        Stream<Vms.Mount> folders = extras.folders().stream()
                .map(directory -> new Vms.Mount(
                        null,
                        directory.folder(),
                        directory.path(),
                        directory.readOnly(),
                        null,
                        null,
                        null,
                        directory.nolock()));
        Stream<Vms.Mount> shares = extras.shares().stream()
                .map(share ->
                        new Vms.Mount(share.volume(), null, share.path(), share.readOnly(), null, true, null, null));
        return Stream.of(volumes, folders, shares).flatMap(mounts -> mounts).toList();
    }

    /**
     * Describes a VM's state.
     *
     * @param told the host's report of its VMs, or null if the host did not respond
     */
    static Vm describe(Liveness liveness, ClusterState state, String name, Map<String, VmView> told) {
        String host = hostOf(state, name);
        VmView view = told == null ? null : told.get(name);
        Placement placement = state.placements().get(name);
        boolean known = view != null;
        RunPolicy rules = state.vms().get(name).ruled();
        boolean restarts = rules.restart() != RunPolicy.Restart.NEVER;
        return new Vm(
                name,
                known ? view.uptimeMs(System.currentTimeMillis()) : null,
                known ? view.worker() : null,
                known ? view.workerPid() : null,
                known ? view.hypervisor() : null,
                known ? view.guest().ready() : null,
                known ? view.guest().health() : null,
                known ? view.exitCode() : null,
                known ? view.state() : state.stateOf(host) == HostState.DEAD ? "lost" : "unknown",
                known ? reason(view) : whyUnreported(liveness, state, host, told != null),
                state.hostName(host),
                host,
                placement == null ? 0 : placement.epoch(),
                state.vms().get(name).spec().memoryMib(),
                state.vms().get(name).deployment(),
                state.vms().get(name).labels(),
                restarts ? rules.restartWords() : null,
                restarts && known ? view.restarts() : null,
                known ? view.operation() : null,
                NetworkMember.find(state, name).map(NetworkMember::addressText).orElse(null),
                VmCondition.of(state, name, told, System.currentTimeMillis()).crash(),
                rules.has(Startup.Role.JOB) ? true : null,
                ExpiryEntry.ofVm(state, name).map(ExpiryEntry::expires).orElse(null));
    }

    private static String reason(VmView view) {
        return view.guest().problem() == null || !view.in(VmState.RUNNING)
                ? view.reason()
                : (view.reason().isEmpty() ? "" : view.reason() + "; ")
                        + view.guest().whyUnhealthy();
    }

    /** Explains why a host did not report a VM. */
    private static String whyUnreported(Liveness liveness, ClusterState state, String host, boolean answers) {
        String name = state.hostName(host);
        return switch (state.stateOf(host)) {
            case STOPPED -> "the node on host " + name + " was stopped; its VMs keep running";
            case DEAD ->
                "host " + name + " is dead: "
                        + liveness.whyLost(host)
                                .map(why -> "its lease was " + why)
                                .orElse("its lease ended");
            case ALIVE ->
                answers
                        ? "its host does not have it, because it is being created or removed"
                        : "host " + name + " does not respond";
        };
    }

    static Device device(DeviceReport report) {
        return new Device(
                report.name(),
                report.stopped(),
                report.faults(),
                report.lastFault(),
                new Vms.Metrics(
                        report.metrics().counters(),
                        report.metrics().gauges(),
                        Api.JSON.valueToTree(report.metrics().latencies())));
    }
}
