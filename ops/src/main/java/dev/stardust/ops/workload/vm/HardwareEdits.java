package dev.stardust.ops.workload.vm;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeviceEdits;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Applies the disk size or the device of a request to a VM's spec. Methods may block. */
public record HardwareEdits(LargerDisks disks) {
    VmEntry withRootDisk(VmEntry vm, int sizeMib) {
        String cannot = "cannot resize the root disk of VM " + vm.spec().name() + ": ";
        if (vm.spec().disks().isEmpty() || vm.spec().disks().get(0).readOnly()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, cannot + "it has no writable root disk. Add a disk with 'stardust device add'");
        }
        long bytes = (long) sizeMib << 20;
        long hasBytes = disks.sizeBytes(vm.spec().disks().get(0).manifest());
        if (bytes < hasBytes) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    cannot + "a disk cannot shrink, because its data would be lost. Request more than "
                            + (hasBytes >> 20) + "MiB");
        }
        VmEntry next = vm.resized(grown(vm.spec(), bytes));
        return next.first() == null
                ? next
                : next.with(grown(next.first(), bytes)).restoredAs(next.spec());
    }

    private ResolvedSpec grown(ResolvedSpec vm, long bytes) {
        List<ResolvedSpec.Disk> all = new ArrayList<>(vm.disks());
        if (disks.sizeBytes(all.get(0).manifest()) >= bytes) {
            return vm;
        }
        all.set(0, all.get(0).savedAs(disks.larger(all.get(0).manifest(), bytes)));
        return SpecChange.withResourcesOf(vm, vm, all);
    }

    ResolvedSpec withDevice(ClusterState state, ResolvedSpec vm, Resizes.AddDevice request) {
        if (Stream.of(request.volume(), request.disk(), request.network())
                        .filter(HardwareEdits::isSet)
                        .count()
                != (request.device() == null ? 1 : 0)) {
            throw usage("specify exactly one device: --volume, --disk or --network");
        }
        if (request.device() != null) {
            return DeviceEdits.attachDisk(vm, request.device());
        }
        if (isSet(request.network())) {
            VmSpec.Network network =
                    parseItem("networks", request.network()).networks().get(0);
            if (network.ports().stream().anyMatch(PortForward::wantsFreePort)) {
                throw usage("only 'run' and 'clone' choose a free host port: name the port, as in nat:8080:80");
            }
            return DeviceEdits.addNetwork(vm, network);
        }
        if (isSet(request.volume())) {
            MachineOptions mounts = parseItem("volumes", request.volume()).extras();
            return mounts.volumes().isEmpty()
                    ? DeviceEdits.addDirectory(vm, mounts.folders().get(0))
                    : DeviceEdits.addVolume(vm, mounts.volumes().get(0));
        }
        if (request.disk() instanceof ObjectNode fields && fields.hasNonNull("size") && !fields.has("image")) {
            VmSpec.Disk blank = parseItem("disks", fields.deepCopy().put("image", "blank"))
                    .disks()
                    .get(0);
            return DeviceEdits.addDisk(
                    vm,
                    new ResolvedSpec.Disk(disks.blank((long) blank.sizeMib() << 20), blank.readOnly(), blank.limit()));
        }
        VmSpec.Disk disk = parseItem("disks", request.disk()).disks().get(0);
        return DeviceEdits.addDisk(vm, disk, state.require(Kind.IMAGES, "image", disk.image()), disks);
    }

    private static boolean isSet(JsonNode field) {
        return field != null && !field.isNull();
    }

    /** Validates values by the rules of a deployment file. */
    static VmSpec parse(ObjectNode fields) {
        return SpecParser.parseOne(fields.put("name", "vm")).vms().get(0);
    }

    private static VmSpec parseItem(String list, JsonNode item) {
        ObjectNode fields = Api.JSON.createObjectNode();
        fields.putArray(list).add(item);
        return parse(fields);
    }

    static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }
}
