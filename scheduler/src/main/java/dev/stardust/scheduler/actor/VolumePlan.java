package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntFunction;

/** The volumes of a deployment's VMs. Pure. */
final class VolumePlan {
    private final Picture picture;
    private final Map<String, VolumeEntry> there;
    private final Map<String, Integer> sizesMib = new TreeMap<>();
    private final List<VmEntry> vms = new ArrayList<>();

    /**
     * Plans.
     *
     * @param back whether the VMs go back to what they were: volumes may have grown since, and those that go back too are as large as then
     * @throws ClusterException CONFLICT when a VM wants another size than a volume has
     */
    VolumePlan(Picture picture, List<VmEntry> wanted, boolean back) {
        this.picture = picture;
        there = picture.volumes();
        there.forEach((name, volume) -> sizesMib.put(name, volume.sizeMib()));
        wanted.forEach(vm -> takeSizes(vm, back));
        wanted.forEach(vm -> vms.add(sized(vm)));
    }

    private void takeSizes(VmEntry vm, boolean back) {
        for (VolumeMount volume : vm.spec().extras().volumes()) {
            requireFilled(volume.name());
            int wanted = volume.sizeMib();
            if (wanted == 0) {
                continue;
            }
            int has = sizesMib.computeIfAbsent(volume.name(), name -> wanted);
            if (back && volume.content() != null && !volume.readOnly()) {
                if (wanted < has) {
                    requireAlone(vm.spec().name(), volume);
                }
                sizesMib.put(volume.name(), wanted);
            } else if (has != wanted && !back) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "VM " + vm.spec().name() + " wants volume " + volume.name() + " with " + wanted
                                + " MiB, but that has " + has + ": leave its size out"
                                + (wanted > has ? ", or enlarge it by 'stardust volume resize'" : ""));
            }
        }
    }

    private void requireFilled(String volume) {
        picture.usersOf(volume).stream()
                .filter(vm -> picture.goingTo(vm).isPresent())
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "volume " + volume + " is being migrated with VM " + vm + ": wait until that is over");
                });
        if (there.containsKey(volume) && there.get(volume).unfilled() != null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "volume " + volume + " has not got its content yet: if its copy broke off, 'stardust volume reset "
                            + volume + "' tries again");
        }
    }

    private void requireAlone(String vm, VolumeMount volume) {
        picture.usersOf(volume.name()).stream()
                .filter(other -> !other.equals(vm))
                .findFirst()
                .ifPresent(other -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "volume " + volume.name() + " would shrink back to " + volume.sizeMib() + " MiB, and VM "
                                    + other + " has it too: remove that VM first");
                });
    }

    private VmEntry sized(VmEntry vm) {
        List<VolumeMount> sized = vm.spec().extras().volumes().stream()
                .map(volume -> volume.sized(sizeMib(volume.name())))
                .map(this::withDurability)
                .toList();
        return vm.with(vm.spec().withVolumes(sized));
    }

    /** A volume that was created as replicated stays so, whatever the VM that writes to it asks for. */
    private VolumeMount withDurability(VolumeMount mount) {
        VolumeEntry volume = there.get(mount.name());
        return volume == null || volume.replicated() == null || mount.readOnly()
                ? mount
                : new VolumeMount(
                        mount.name(), mount.path(), false, mount.sizeMib(), mount.content(), mount.was(), true);
    }

    private int sizeMib(String volume) {
        return sizesMib.getOrDefault(volume, VolumeMount.DEFAULT_SIZE_MIB);
    }

    /** The VMs, whose volumes say how large they are. */
    List<VmEntry> vms() {
        return vms;
    }

    /**
     * The volumes of the VMs as they are, or are to be made.
     *
     * @param hostOf gives the id of the host that the VM of that index goes to
     */
    Map<String, VolumeEntry> used(IntFunction<String> hostOf) {
        Map<String, VolumeEntry> used = new TreeMap<>();
        for (int i = 0; i < vms.size(); i++) {
            for (VolumeMount volume : vms.get(i).spec().extras().volumes()) {
                VolumeEntry made = new VolumeEntry(hostOf.apply(i), volume.sizeMib(), volume.content());
                used.putIfAbsent(
                        volume.name(), there.getOrDefault(volume.name(), made).sized(volume.sizeMib()));
            }
        }
        return used;
    }
}
