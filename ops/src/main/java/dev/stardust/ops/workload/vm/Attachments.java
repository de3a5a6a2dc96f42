package dev.stardust.ops.workload.vm;

import dev.stardust.ops.resource.Resizes.Attachment;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VolumeEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Describes a VM's disks, networks, volumes and host directories for the API. */
final class Attachments {
    private Attachments() {}

    static String added(ClusterState state, ResolvedSpec before, ResolvedSpec after) {
        List<Attachment> had = attachments(state, before, manifest -> null);
        return attachments(state, after, manifest -> null).stream()
                .filter(device -> device.attached() && !had.contains(device))
                .map(Attachment::name)
                .findFirst()
                .orElse(null);
    }

    static List<Attachment> attachments(ClusterState state, ResolvedSpec vm, Function<String, Long> diskBytes) {
        Shape shape = vm.extras().shape();
        List<Attachment> all = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            String name = Shape.disk(all.size());
            all.add(new Attachment(
                    name,
                    "disk",
                    shape.isAttached(name),
                    VmViews.image(state, disk.origin()),
                    null,
                    diskBytes.apply(disk.manifest()),
                    disk.readOnly()));
        }
        for (int i = 0; i < vm.networks().size(); i++) {
            ResolvedSpec.Nic nic = vm.networks().get(i);
            String ports = nic.published().stream()
                    .map(PublishedPort::port)
                    .map(port -> " " + port.hostPort() + ":" + port.guestPort() + "/" + port.transport())
                    .collect(Collectors.joining());
            if (shape.isAttached(Shape.network(i))) {
                all.add(new Attachment(Shape.network(i), "network", true, nic.label() + ports, null, null, false));
            }
        }
        for (VolumeMount volume : vm.extras().volumes()) {
            long mib = state.find(Kind.VOLUMES, volume.name())
                    .map(VolumeEntry::sizeMib)
                    .orElse(volume.sizeMib());
            all.add(new Attachment(volume.name(), "volume", true, null, volume.path(), mib << 20, volume.readOnly()));
        }
        for (BindMount directory : vm.extras().folders()) {
            all.add(new Attachment(
                    directory.path(),
                    "directory",
                    true,
                    directory.folder(),
                    directory.path(),
                    null,
                    directory.readOnly()));
        }
        return all;
    }
}
