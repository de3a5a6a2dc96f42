package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.Map;

/** Describes, for users, the data that a VM without {@code restartFrom: snapshot} starts from after a failover. */
final class FailoverSource {
    private FailoverSource() {}

    /** Returns a phrase that follows "from", for the entry that the new host starts. */
    static String of(Picture picture, VmEntry entry) {
        boolean volumes = !entry.spec().extras().volumes().isEmpty();
        if (DiskReplicas.exist(picture, entry)) {
            return "the replicas of its disks" + (volumes ? " and volumes" : "");
        }
        return disks(picture, entry) + (volumes ? " and the replicas of its volumes" : "");
    }

    private static String disks(Picture picture, VmEntry entry) {
        ResolvedSpec spec = entry.spec();
        if (spec.base() != null) {
            return "the memory and disks saved as " + spec.base();
        }
        boolean replaced = !manifests(spec).equals(manifests(entry.asMade().spec()));
        if (!replaced && hasImages(picture, spec)) {
            return "its images";
        }
        // An entry does not record where its disks came from, and their snapshot or image may have been removed since.
        return picture.all(Kind.SNAPSHOTS).entrySet().stream()
                .filter(snapshot -> snapshot.getValue().part() == null
                        && manifests(snapshot.getValue().spec()).equals(manifests(spec)))
                .map(Map.Entry::getKey)
                .min(String::compareTo)
                .map(name -> "the disks of snapshot " + name)
                .orElse(
                        replaced
                                ? "the copy of its disks made when it was last moved or restored"
                                : "the disks that it was created with");
    }

    private static boolean hasImages(Picture picture, ResolvedSpec spec) {
        List<String> images = picture.all(Kind.IMAGES).values().stream()
                .flatMap(image -> image.manifests().stream())
                .toList();
        return spec.disks().stream().map(ResolvedSpec.Disk::origin).allMatch(images::contains);
    }

    private static List<String> manifests(ResolvedSpec spec) {
        return spec.disks().stream().map(ResolvedSpec.Disk::manifest).toList();
    }
}
