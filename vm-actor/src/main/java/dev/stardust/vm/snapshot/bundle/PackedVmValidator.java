package dev.stardust.vm.snapshot.bundle;

import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmPolicy;
import java.util.List;
import java.util.regex.Pattern;

/** Checks the untrusted description in a bundle. Each check throws an {@link IllegalArgumentException}. */
final class PackedVmValidator {
    private static final int MOST_CPUS = 32;
    private static final int MOST_DISKS = 8;

    private static final int MOST_NETWORKS = 4;
    private static final int MOST_EGRESS_RULES = 64;
    private static final int LEAST_MIB = 8;
    private static final int MOST_WAIT_S = 24 * 3600;
    private static final Pattern DEVICE_NAME = Pattern.compile("[A-Za-z0-9_. -]{1,64}");
    private static final Pattern HOST_NAME = Pattern.compile("[A-Za-z0-9_]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9_])?");

    private static final long MAX_SEQUENCE = 1L << 32;

    private final PackedVm packed;
    private final ResolvedSpec vm;

    PackedVmValidator(PackedVm packed) {
        this.packed = packed;
        this.vm = packed.vm();
    }

    void validateVm() {
        require(vm.memoryMib() >= LEAST_MIB && vm.memoryMib() <= MemoryLayout.MOST_MIB);
        require(vm.cpus().count() > 0 && vm.cpus().count() <= MOST_CPUS);
        require(vm.linux() == null || !vm.disks().isEmpty());
        require(vm.linux() == null || vm.linux().kernel() != null || vm.hypervisor() == Hypervisor.CONTAINER);
        require(vm.id() == null || vm.id().matches("[0-9a-f]{32}"));
        require(HOST_NAME.matcher(vm.hostName()).matches());
        require(vm.patienceS() >= 0 && vm.patienceS() <= MOST_WAIT_S);
        HealthCheck health = vm.workload() == null ? null : vm.workload().health();
        require(vm.workload() == null
                || vm.workload().stored() == null); // A bundle must not read this cluster's secrets.
        require(health == null
                || (!health.command().isEmpty()
                        && isWait(health.intervalS())
                        && isWait(health.timeoutS())
                        && health.retries() >= 1));
        require(vm.disks().size() <= MOST_DISKS && vm.networks().size() <= MOST_NETWORKS);
        require(vm.boot().modules().size() <= Boot.MOST_MODULES);
        vm.boot().modules().forEach(module -> require(module.path() != null && module.args() != null));
        vm.networks().forEach(ResolvedSpec.Nic::wanted); // The conversion validates the fields.
        require(vm.networks().stream().skip(1).allMatch(nic -> nic.cluster() == null));
        vm.clusterInterface()
                .map(ClusterInterface::egress)
                .ifPresent(rules -> require(
                        rules.size() <= MOST_EGRESS_RULES && vm.networks().size() == 1));
        require((vm.memory() == null) == (vm.state() == null));
        vm.extras().devices().forEach((kind, setting) -> require(isDisc(kind) || setting.isBoolean()));
        validateShape(vm.extras().shape());
        if (vm.extras().hardware() != null) {
            validateHardware(vm.extras().hardware());
        }
        requireOwnVolumes();
        PackedContent content = new PackedContent(packed);
        content.parts().forEach(part -> requireId(part.manifest()));
        if (packed.hasMemory()) {
            requireId(content.state().id());
            require(vm.hypervisor() != Hypervisor.AUTO);
        }
    }

    void validatePolicy() {
        VmPolicy policy = packed.policy();
        if (policy != null) {
            require(VmSpec.areValidLabels(policy.labels()));
            require(policy.rules().idleTimeoutS() == null
                    || isWait(policy.rules().idleTimeoutS()));
            require(policy.rules().gcPolicy().isValid());
        }
    }

    private void validateShape(Shape shape) {
        require(shape.maxCpus() >= 0 && shape.maxCpus() <= MOST_CPUS);
        require(shape.maxMemoryMib() >= 0 && shape.maxMemoryMib() <= MemoryLayout.MOST_MIB);
        require(shape.sockets() >= 1 && shape.sockets() <= MOST_CPUS);
        requireShares(shape.socketCpus(), shape.sockets(), vm.cpus().count());
        requireShares(shape.nodeMemoryMib(), shape.sockets(), vm.memoryMib());
        require(shape.detached().stream().allMatch(DEVICE_NAME.asMatchPredicate()));
    }

    private static void requireShares(List<Integer> shares, int sockets, int total) {
        require(shares.isEmpty()
                || (shares.size() == sockets
                        && shares.stream().allMatch(share -> share >= 0)
                        && shares.stream().mapToLong(share -> share).sum() == total));
    }

    private void validateHardware(Hardware hardware) {
        MachineLayout layout = hardware.layout();
        require(hardware.bootMemoryMib() >= LEAST_MIB
                && hardware.bootMemoryMib() <= MemoryLayout.MOST_MIB - layout.totalHeadroomMib());
        require(vm.memoryMib() <= vm.mappedMib());
        require(hardware.windowMib() >= 0 && hardware.windowMib() <= hardware.maxWindowMib());
        require(hardware.windowMib() == 0 || !vm.disks().isEmpty());
        require(layout.addedMib().stream().mapToInt(mib -> mib).sum() < vm.memoryMib());
        require(layout.sockets() <= MOST_CPUS && layout.maxCpus() < MOST_CPUS + layout.sockets());
        require(hardware.bootCpus() >= 1 && hardware.bootCpus() <= layout.maxCpus());
        require(layout.cpus().containsAll(hardware.offlineCpus()));
        require(layout.slots().keySet().stream().allMatch(DEVICE_NAME.asMatchPredicate()));
    }

    void validateRegions() {
        String regionsKey = packed.regionsKey();
        StoredSave save = vm.extras().regions();
        require(!packed.hasPersistentMemory() || (vm.linux() != null && (packed.hasRegions() || !packed.hasMemory())));
        if (packed.hasRegions()) {
            // With a wrapped key, a bundle could make a cluster decrypt the regions of another VM.
            require(save.key() == null);
            require(save.sequence() >= 0 && save.sequence() <= MAX_SEQUENCE);
            require(save.approved() == null || save.approved().matches("\\p{Print}{1,256}"));
            require(regionsKey == null || regionsKey.matches("[0-9a-f]{64}"));
        } else {
            require(regionsKey == null && (save == null || save.equals(StoredSave.EMPTY)));
        }
    }

    /** Requires content for every volume. Otherwise the VM would mount the cluster's existing volume of that name. */
    private void requireOwnVolumes() {
        List<VolumeMount> volumes = vm.extras().volumes();
        require(volumes.size() <= MOST_DISKS && (volumes.isEmpty() || vm.linux() != null));
        require(volumes.stream().map(VolumeMount::name).distinct().count() == volumes.size());
        for (VolumeMount volume : volumes) {
            require(volume.content() != null);
            require(VolumeMount.wrongName(volume.name()).isEmpty());
            require(VolumeMount.wrongPath(volume.path()).isEmpty());
            require(volume.sizeMib() >= VolumeMount.LEAST_SIZE_MIB && volume.sizeMib() <= VolumeMount.MOST_SIZE_MIB);
        }
    }

    private static boolean isWait(int seconds) {
        return seconds >= 1 && seconds <= MOST_WAIT_S;
    }

    private static boolean isDisc(String kind) {
        return kind.equals("cd");
    }

    /** Ids are also used as file names. */
    private static void requireId(String id) {
        require(id.matches("[0-9a-f]{64}"));
    }

    static void require(boolean sound) {
        if (!sound) {
            throw new IllegalArgumentException("invalid VM description");
        }
    }
}
