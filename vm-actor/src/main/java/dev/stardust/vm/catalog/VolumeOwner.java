package dev.stardust.vm.catalog;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.registry.Change;
import java.util.List;
import java.util.Map;

/**
 * The deployment that a volume was created for. Names alone cannot show it: {@code shop-test-data} can be the volume {@code data}
 * of {@code shop-test}, or {@code test-data} of {@code shop}.
 *
 * @param removed true if that deployment was removed, and no later one of its name has used the volume; else null
 */
public record VolumeOwner(String deployment, @JsonInclude(JsonInclude.Include.NON_NULL) Boolean removed) {
    /** Returns the entry that a volume has once a deployment uses it. A node of 0.4 would drop the owner. */
    public static VolumeEntry usedBy(Picture picture, String deployment, String name, VolumeEntry volume) {
        return picture.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL) && claims(picture, deployment, name, volume)
                ? volume.withOwner(new VolumeOwner(deployment, null))
                : volume;
    }

    /** A volume of 0.4, or one that a user has created, goes to the deployment whose prefix it has. */
    private static boolean claims(Picture picture, String deployment, String name, VolumeEntry volume) {
        if (volume.owner() != null) {
            return volume.owner().deployment.equals(deployment);
        }
        return !deployment.isEmpty()
                && (!picture.volumes().containsKey(name)
                        || (name.startsWith(deployment + "-") && !isOfAnother(picture, deployment, name)));
    }

    /** Whether a volume belongs to another deployment. Without a recorded owner, the VMs that mount it decide. */
    public static boolean isOfAnother(Picture picture, String deployment, String name) {
        VolumeOwner owner =
                picture.find(Kind.VOLUMES, name).map(VolumeEntry::owner).orElse(null);
        return owner != null
                ? !owner.deployment.equals(deployment)
                : picture.usersOf(name).stream()
                        .map(vm -> picture.vms().get(vm).deployment())
                        .anyMatch(other -> !other.equals(deployment) && name.startsWith(other + "-"));
    }

    /** Returns the volumes of a deployment. Those of 0.4 are known only while its VMs exist. */
    public static List<String> volumesOf(Picture picture, String deployment) {
        return picture.volumes().entrySet().stream()
                .filter(volume -> volume.getValue().owner() == null
                        ? isMountedBy(picture, deployment, volume.getKey())
                                && claims(picture, deployment, volume.getKey(), volume.getValue())
                        : volume.getValue().owner().equals(new VolumeOwner(deployment, null)))
                .map(Map.Entry::getKey)
                .toList();
    }

    public static boolean isMountedBy(Picture picture, String deployment, String name) {
        return picture.usersOf(name).stream()
                .anyMatch(vm -> picture.vms().get(vm).deployment().equals(deployment));
    }

    /** Records for some volumes that their deployment was removed. */
    public static Change<Void> removing(Picture picture, String deployment, List<String> volumes) {
        List<String> existing = volumes.stream()
                .filter(name -> picture.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                        && picture.volumes().containsKey(name)
                        && picture.index().vmsOf(deployment).isEmpty())
                .toList();
        VolumeOwner owner = new VolumeOwner(deployment, true);
        return new Change<>(
                existing.stream()
                        .map(name -> picture.unchanged(Kind.VOLUMES, name))
                        .toList(),
                existing.stream()
                        .map(name -> Kind.VOLUMES.put(
                                name, picture.volumes().get(name).withOwner(owner)))
                        .toList(),
                null);
    }
}
