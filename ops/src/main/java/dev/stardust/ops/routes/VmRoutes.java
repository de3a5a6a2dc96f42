package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Ballooned;
import dev.stardust.ops.resource.Vms.Details;
import dev.stardust.ops.resource.Vms.Device;
import dev.stardust.ops.resource.Vms.Made;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.scheduler.actor.Remove;
import dev.stardust.vm.actor.DeviceReports;
import dev.stardust.vm.actor.GuestRequest;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.MemorySize;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.Workload;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Handles the API requests that list, inspect, start, stop and remove VMs, by forwarding them to each VM's host or to
 * the scheduler.
 */
final class VmRoutes {
    private static final Duration QUICK = Duration.ofSeconds(10);
    private static final Duration ACT_TIMEOUT = Duration.ofSeconds(60);

    private final Supplier<Member> node;

    VmRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Vms.LIST, call -> list())
                .on(Vms.GET, call -> get(call.word("vm")))
                .on(Vms.REMOVE, call -> remove(call.word("vm"), call.is("force")))
                .on(Vms.DEVICES, call -> devices(call.word("vm")))
                .on(Vms.START, call -> start(call.word("vm")))
                .on(Vms.STOP, call -> stop(call, HostActor.Verb.STOP, null))
                .on(Vms.SHUT_DOWN, call -> stop(call, HostActor.Verb.SHUT_DOWN, gracePeriodS(call)))
                .on(Vms.POWER_BUTTON, call -> stop(call, HostActor.Verb.POWER_BUTTON, null))
                .on(Vms.PAUSE, call -> suspendOrResume(call, HostActor.Verb.PAUSE))
                .on(Vms.UNPAUSE, call -> suspendOrResume(call, HostActor.Verb.UNPAUSE))
                .on(Vms.SLEEP, call -> suspendOrResume(call, HostActor.Verb.SLEEP))
                .on(Vms.WAKE, call -> suspendOrResume(call, HostActor.Verb.WAKE))
                .on(Vms.BALLOON, call -> setBalloon(call.word("vm"), call.body().target()));
    }

    /** Returns a live host's report of its VMs, or null if it does not respond in time. */
    private CompletionStage<Map<String, VmView>> queryHost(Member member, String host) {
        return member.hostDesk().look(host).exceptionally(failure -> null);
    }

    CompletionStage<Vm[]> list() {
        Member member = node.get();
        return member.catalog().shown().thenCompose(picture -> {
            Map<String, CompletableFuture<Map<String, VmView>>> asked = new HashMap<>();
            picture.living()
                    .forEach(host -> asked.put(host, queryHost(member, host).toCompletableFuture()));
            return CompletableFuture.allOf(asked.values().toArray(CompletableFuture[]::new))
                    .thenApply(done -> picture.vms().keySet().stream()
                            .map(vm -> {
                                var told = asked.get(hostOf(picture, vm));
                                return describe(member, picture, vm, told == null ? null : told.join());
                            })
                            .toArray(Vm[]::new));
        });
    }

    private static String hostOf(Picture picture, String vm) {
        Placement placement = picture.placements().get(vm);
        return placement == null ? "" : placement.host();
    }

    CompletionStage<Details> get(String vm) {
        Member member = node.get();
        return member.catalog().shown().thenCompose(picture -> {
            String host = picture.placed(vm).host();
            CompletionStage<Map<String, VmView>> told =
                    picture.living().contains(host) ? queryHost(member, host) : CompletableFuture.completedFuture(null);
            return told.thenApply(views -> details(member, picture, vm, views));
        });
    }

    /** @param views the host's report of its VMs, or null if the host did not respond */
    static Details details(Member member, Picture picture, String vm, Map<String, VmView> views) {
        Vm described = describe(member, picture, vm, views);
        VmEntry entry = picture.vms().get(vm);
        DeploymentStatus status =
                entry.deployment().isEmpty() ? null : DeploymentStatus.of(picture, entry.deployment());
        Shape shape = entry.spec().extras().shape();
        return new Details(
                described,
                configuration(picture, entry.spec(), described.hypervisor()),
                entry.passing(),
                entry.spec().id(),
                status == null ? null : status.revisionOf(picture, entry),
                status == null ? null : status.isUpToDate(entry),
                entry.outdated().isEmpty() ? null : entry.outdated(),
                shape.maxCpus() == 0 ? null : shape.maxCpus(),
                shape.maxMemoryMib() == 0 ? null : shape.maxMemoryMib(),
                shape.sockets() == 1 ? null : sockets(entry.spec()),
                status == null ? null : entry.drift(),
                VmSettingsView.of(entry));
    }

    private static List<Vms.CpuSocket> sockets(ResolvedSpec vm) {
        List<Integer> cpus = vm.extras().shape().cpusPerSocket(vm.cpus().count());
        List<Integer> memory = vm.extras().shape().memoryPerNode(vm.memoryMib());
        return IntStream.range(0, cpus.size())
                .mapToObj(i -> new Vms.CpuSocket(cpus.get(i), memory.get(i)))
                .toList();
    }

    /** Describes the VM's kernel for display. */
    private static String kernel(Picture picture, ResolvedSpec spec) {
        if (spec.linux() == null) {
            return spec.boot().kernel() == null
                    ? "built-in test guest"
                    : bootFile(spec.boot().kernel());
        }
        if (spec.hypervisor().has(Capability.HOST_KERNEL)) {
            return "the host's kernel";
        }
        String manifest = spec.linux().kernel().manifest();
        return picture.kernels().byName().entrySet().stream()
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

    static String image(Picture picture, String manifest) {
        return picture.all(Kind.IMAGES).entrySet().stream()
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
    static Made configuration(Picture picture, ResolvedSpec spec, String hypervisor) {
        Workload workload = spec.workload();
        return new Made(
                kernel(picture, spec),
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
                        .mapToObj(i -> disk(picture, spec, i))
                        .toList(),
                mounts(spec.extras()),
                ports(spec, hypervisor),
                MemoryViews.settings(spec));
    }

    private static Vms.Disk disk(Picture picture, ResolvedSpec spec, int index) {
        ResolvedSpec.Disk disk = spec.disks().get(index);
        String serial = Shape.disk(index);
        return new Vms.Disk(
                image(picture, disk.origin()),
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
    private static List<Vms.Port> ports(ResolvedSpec spec, String hypervisor) {
        String usual = hypervisor == null ? null : hypervisor.startsWith("qemu") ? "127.0.0.1" : "0.0.0.0";
        return spec.networks().stream()
                .flatMap(network -> network.ports().stream())
                .map(port -> new Vms.Port(
                        port.address() == null ? usual : port.address(),
                        port.hostPort(),
                        port.guestPort(),
                        port.transport()))
                .toList();
    }

    private static List<Vms.Mount> mounts(Extras extras) {
        Stream<Vms.Mount> volumes = extras.volumes().stream()
                .map(volume -> new Vms.Mount(
                        volume.name(),
                        null,
                        volume.path(),
                        volume.readOnly(),
                        volume.serial(),
                        volume.replicated(),
                        volume.dedup()));
        Stream<Vms.Mount> folders = extras.folders().stream()
                .map(folder -> new Vms.Mount(null, folder.folder(), folder.path(), folder.readOnly()));
        return Stream.concat(volumes, folders).toList();
    }

    /**
     * Describes a VM's state.
     *
     * @param told the host's report of its VMs, or null if the host did not respond
     */
    private static Vm describe(Member member, Picture picture, String name, Map<String, VmView> told) {
        String host = hostOf(picture, name);
        VmView view = told == null ? null : told.get(name);
        Placement placement = picture.placements().get(name);
        boolean known = view != null;
        Rules rules = picture.vms().get(name).ruled();
        boolean restarts = rules.restart() != Rules.Restart.NEVER;
        return new Vm(
                name,
                known ? (view.sinceMs() == 0 ? 0 : System.currentTimeMillis() - view.sinceMs()) : null,
                known ? view.worker() : null,
                known ? view.workerPid() : null,
                known ? view.hypervisor() : null,
                known ? view.guest().ready() : null,
                known ? view.guest().health() : null,
                known ? view.exitCode() : null,
                known ? view.state() : picture.stateOf(host) == HostState.DEAD ? "lost" : "unknown",
                known ? view.reason() : whyUnreported(member, picture, host, told != null),
                picture.hostName(host),
                host,
                placement == null ? 0 : placement.epoch(),
                picture.vms().get(name).spec().memoryMib(),
                picture.vms().get(name).deployment(),
                picture.vms().get(name).labels(),
                restarts ? rules.restartWords() : null,
                restarts && known ? view.restarts() : null);
    }

    /** Explains why a host did not report a VM. */
    private static String whyUnreported(Member member, Picture picture, String host, boolean answers) {
        String name = picture.hostName(host);
        return switch (picture.stateOf(host)) {
            case STOPPED -> "the node on host " + name + " was stopped; its VMs keep running";
            case DEAD ->
                "host " + name + " is dead: "
                        + member.whyLost(host)
                                .map(why -> "its lease was " + why)
                                .orElse("its lease ended");
            case ALIVE -> answers ? "its host has not reported it yet" : "host " + name + " does not respond";
        };
    }

    CompletionStage<Device[]> devices(String vm) {
        return node.get()
                .<DeviceReports>askHostOf(
                        vm,
                        QUICK,
                        "reading the device state of " + vm,
                        replyTo -> new GuestRequest.LookAtDevices(vm, replyTo))
                .thenApply(reports -> {
                    if (!reports.error().isEmpty()) {
                        throw new ClusterException(ErrorCode.REFUSED, reports.error());
                    }
                    return reports.devices().stream().map(VmRoutes::device).toArray(Device[]::new);
                });
    }

    private static Device device(DeviceReport report) {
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

    private CompletionStage<Ballooned> setBalloon(String vm, String target) {
        long targetMib = MemorySize.mib(target)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE, "invalid balloon size '" + target + "': use a size such as 64MiB or 1GiB"));
        return node.get()
                .<VmReply>askHostOf(
                        vm,
                        QUICK,
                        "setting the balloon of " + vm,
                        replyTo -> new HostActor.SetBalloon(vm, targetMib, replyTo))
                .thenApply(reply -> {
                    reply.orThrow();
                    return new Ballooned(vm, targetMib);
                });
    }

    private static Integer gracePeriodS(Call<?> call) {
        return call.all(Vms.TIME).isEmpty() ? null : (int) Math.min(call.number(Vms.TIME), Integer.MAX_VALUE);
    }

    private CompletionStage<Named> start(String vm) {
        return node.get().catalog().shown().thenCompose(picture -> {
            picture.requireNotRelocating(vm);
            return act(vm, HostActor.Verb.START, null, null);
        });
    }

    private CompletionStage<Named> suspendOrResume(Call<?> call, HostActor.Verb verb) {
        return node.get().catalog().shown().thenCompose(picture -> {
            picture.requireLevel(HostEntry.DENSITY_LEVEL);
            return act(call.word("vm"), verb, null, StopCause.requestedBy(RequestAudit.caller(call)));
        });
    }

    private CompletionStage<Named> stop(Call<?> call, HostActor.Verb verb, Integer patienceS) {
        String vm = call.word("vm");
        return MigrationCanceller.settle(node.get(), vm)
                .thenCompose(settled -> act(vm, verb, patienceS, StopCause.requestedBy(RequestAudit.caller(call))));
    }

    private CompletionStage<Named> act(String vm, HostActor.Verb verb, Integer patienceS, StopCause cause) {
        String what = "sending '" + verb.name().toLowerCase(Locale.ROOT).replace('_', ' ') + "' to VM " + vm;
        return node.get()
                .<VmReply>askHostOf(
                        vm, ACT_TIMEOUT, what, replyTo -> new HostActor.Act(vm, verb, patienceS, cause, replyTo))
                .thenApply(reply -> {
                    reply.orThrow();
                    return new Named(vm);
                });
    }

    /** Shuts the VM down, then boots it from its disks. */
    CompletionStage<Named> reboot(String vm) {
        return act(vm, HostActor.Verb.END, null, StopCause.RECONFIGURATION).thenCompose(stopped -> start(vm));
    }

    CompletionStage<Named> remove(String vm, boolean force) {
        Member member = node.get();
        CompletionStage<Void> settled =
                force ? MigrationCanceller.settle(member, vm) : CompletableFuture.completedStage(null);
        return settled.thenCompose(
                        done -> member.leader().decide("removing " + vm, replyTo -> new Remove(vm, force, replyTo)))
                .thenApply(done -> new Named(vm));
    }
}
