package dev.stardust.ops.workload.vm;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.ops.resource.VmSettings;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.DefaultReplication;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Converts a VM's entry to the settings that {@code inspect} shows. */
final class VmSettingsView {
    private VmSettingsView() {}

    static VmSettings of(VmEntry vm) {
        ResolvedSpec spec = vm.spec();
        Workload workload = Objects.requireNonNullElse(spec.workload(), Workload.OF_IMAGE);
        GuestSetup guest = workload.guest();
        RunPolicy rules = vm.ruled();
        Map<String, String> secrets = new LinkedHashMap<>(workload.secrets());
        Map<String, String> files = new LinkedHashMap<>();
        for (SecretUse use : workload.secretUses()) {
            if (use.name() != null) {
                secrets.put(use.name(), use.key());
            } else if (use.file() != null) {
                files.put(use.file().path(), use.key());
            }
        }
        Map<String, String> dependsOn = new LinkedHashMap<>();
        if (rules.startup() != null) {
            rules.startup().dependsOn().forEach((entry, condition) -> dependsOn.put(entry, condition.label()));
        }
        return new VmSettings(
                unless(Map.of(), workload.variables()),
                workload.folder(),
                workload.user(),
                unless(Map.of(), secrets),
                unless(Map.of(), files),
                healthCheck(workload.health()),
                guest.hostname(),
                guest.hosts(),
                guest.dns(),
                guest.tmpfs(),
                guest.readOnly(),
                guest.stopSignal(),
                label(unless(BootSpec.Protocol.AUTO, spec.boot().protocol())),
                spec.boot().isoEntry(),
                unless(List.of(), modules(spec)),
                unless(List.of(), networks(spec)),
                vm.exposedPorts(),
                unless(Map.of(), devices(spec)),
                spec.extras().dedup(),
                durability(vm),
                spec.strict() ? "strict" : null,
                label(unless(Hypervisor.AUTO, spec.hypervisor())),
                unless("", vm.host()),
                spec.spread(),
                unless(placement(RunPolicy.NONE), placement(rules)),
                unless(0, rules.priority()),
                unless(true, !rules.stays()),
                label(rules.fromImage() == null ? unless(RunPolicy.Origin.IMAGE, rules.from()) : rules.from()),
                rules.idleTimeoutS(),
                gc(rules.gc()),
                schedule(vm.snapshots()),
                unless(Map.of(), dependsOn),
                unless(false, rules.has(Startup.Role.JOB)),
                (rules.freshDisk() == null && rules.keepsDisk() != null) ? Boolean.FALSE : rules.freshDisk(),
                rules.minCopies(),
                rules.recreate(),
                rules.schedule() == null ? null : rules.schedule().cron(),
                rules.schedule() == null ? null : rules.schedule().timeZone(),
                ulimits(guest),
                guest.sysctls(),
                guest.sandboxSettings().capAdd(),
                guest.sandboxSettings().capDrop(),
                guest.sandboxSettings().noNewPrivileges(),
                guest.sandboxSettings().init(),
                guest.sandboxSettings().reservedMemoryMib(),
                spec.extras().log() == null
                        ? null
                        : new VmSettings.Log(
                                spec.extras().log().sizeMib(),
                                spec.extras().log().journal()),
                unless(
                        List.of(),
                        rules.http().stream()
                                .map(route -> new VmSettings.Http(route.hosts(), route.path(), route.port()))
                                .toList()));
    }

    private static Map<String, String> ulimits(GuestSetup guest) {
        return guest.ulimits() == null
                ? null
                : guest.ulimits().entrySet().stream()
                        .collect(Collectors.toMap(
                                Map.Entry::getKey,
                                limit -> limit.getValue().soft() + ":"
                                        + limit.getValue().hard()));
    }

    private static String durability(VmEntry vm) {
        if (vm.spec().extras().replicatesDisks()) {
            return DefaultReplication.isAutomatic(vm.spec())
                    ? "replicated"
                    : vm.spec().extras().durability();
        }
        return vm.ruled().localDisks() == null ? null : "local";
    }

    /** Returns null for a default, which the API omits. */
    static <T> T unless(T standard, T value) {
        return standard.equals(value) ? null : value;
    }

    private static String label(Enum<?> constant) {
        return constant == null ? null : constant.name().toLowerCase(Locale.ROOT);
    }

    private static VmSettings.HealthCheck healthCheck(HealthCheck check) {
        return check == null
                ? null
                : new VmSettings.HealthCheck(
                        check.command(),
                        check.intervalS(),
                        check.timeoutS(),
                        check.retries(),
                        check.startPeriodS(),
                        check.restart());
    }

    private static List<VmSettings.BootModule> modules(ResolvedSpec spec) {
        return spec.boot().modules().stream()
                .map(module -> new VmSettings.BootModule(module.path(), module.args()))
                .toList();
    }

    private static List<VmSettings.Network> networks(ResolvedSpec spec) {
        return IntStream.range(0, spec.networks().size())
                .mapToObj(i -> {
                    ResolvedSpec.Nic nic = spec.networks().get(i);
                    String name = Shape.network(i);
                    return new VmSettings.Network(
                            name,
                            nic.bridge(),
                            nic.cluster() == null ? null : nic.cluster().networks(),
                            nic.mac(),
                            nic.mtu(),
                            unless(0, nic.limitMbits()),
                            unless(false, !spec.extras().shape().isAttached(name)));
                })
                .toList();
    }

    private static Map<String, String> devices(ResolvedSpec spec) {
        Map<String, String> devices = new LinkedHashMap<>();
        spec.extras().devices().forEach((kind, setting) -> devices.put(kind, setting.asText()));
        return devices;
    }

    private static VmSettings.Placement placement(RunPolicy rules) {
        return new VmSettings.Placement(
                unless(Map.of(), rules.require()),
                unless(Map.of(), rules.prefer()),
                rules.with(),
                unless(false, rules.apart()));
    }

    private static VmSettings.Gc gc(GcPolicy policy) {
        return policy == null ? null : new VmSettings.Gc(policy.idleS(), policy.before(), policy.timeoutS());
    }

    private static VmSettings.Schedule schedule(SnapshotPolicy policy) {
        if (policy == null) {
            return null;
        }
        SnapshotOptions how = policy.how();
        return new VmSettings.Schedule(
                policy.everyS(),
                policy.keepLast(),
                policy.keepHourly(),
                policy.keepDaily(),
                how.quiesce(),
                how.disksAlone() ? "disks" : "all",
                unless(0, how.level()),
                how.reports());
    }
}
