package dev.stardust.ops.vm;

import dev.stardust.ops.resource.Resizes.Attachment;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.network.PublishedPort;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Describes a VM's disks, networks, volumes and host directories for the API. */
final class Attachments {
    private Attachments() {}

    static String added(Picture picture, ResolvedSpec before, ResolvedSpec after) {
        List<Attachment> had = attachments(picture, before, manifest -> null);
        return attachments(picture, after, manifest -> null).stream()
                .filter(device -> device.attached() && !had.contains(device))
                .map(Attachment::name)
                .findFirst()
                .orElse(null);
    }

    static List<Attachment> attachments(Picture picture, ResolvedSpec vm, Function<String, Long> diskBytes) {
        Shape shape = vm.extras().shape();
        List<Attachment> all = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            String name = Shape.disk(all.size());
            all.add(new Attachment(
                    name,
                    "disk",
                    shape.isAttached(name),
                    VmViews.image(picture, disk.origin()),
                    null,
                    diskBytes.apply(disk.manifest()),
                    disk.readOnly()));
        }
        for (int i = 0; i < vm.networks().size(); i++) {
            ResolvedSpec.Nic nic = vm.networks().get(i);
            Stream<PortForward> published = nic.cluster() == null
                    ? nic.ports().stream()
                    : nic.cluster().ports().stream().map(PublishedPort::port);
            String ports = published
                    .map(port -> " " + port.hostPort() + ":" + port.guestPort() + "/" + port.transport())
                    .collect(Collectors.joining());
            if (shape.isAttached(Shape.network(i))) {
                all.add(new Attachment(Shape.network(i), "network", true, nic.label() + ports, null, null, false));
            }
        }
        for (VolumeMount volume : vm.extras().volumes()) {
            long mib = picture.find(Kind.VOLUMES, volume.name())
                    .map(VolumeEntry::sizeMib)
                    .orElse(volume.sizeMib());
            all.add(new Attachment(volume.name(), "volume", true, null, volume.path(), mib << 20, volume.readOnly()));
        }
        for (FolderMount folder : vm.extras().folders()) {
            all.add(new Attachment(
                    folder.path(), "directory", true, folder.folder(), folder.path(), null, folder.readOnly()));
        }
        return all;
    }
}
