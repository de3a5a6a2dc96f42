package dev.stardust.ops.compose;

import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Describes what does not work between the VMs of a file that use the same files. Internal: not part of the supported API. */
public final class StorageNotes {
    private final List<VmSpec> vms;

    /** @param name the deployment's name, or null for that in the file */
    public StorageNotes(String file, String text, String name) {
        vms = parse(file, text, name);
    }

    /** The node reports the errors of an invalid file. */
    private static List<VmSpec> parse(String file, String text, String name) {
        try {
            return text.contains("folder") || text.contains("shared")
                    ? DeploymentSpec.parse(file, text, Map.of(), new DeployOverrides(name, null))
                            .vms()
                    : List.of();
        } catch (SpecException e) {
            return List.of();
        }
    }

    /** Returns a line for each shared volume. */
    public List<String> limits() {
        return vms.stream()
                .flatMap(vm -> vm.extras().shares().stream())
                .map(share -> "volume " + share.volume() + " is shared through the VM " + share.server()
                        + ". File locks work between VMs, but Unix sockets, inotify and SQLite's WAL mode do not")
                .distinct()
                .toList();
    }

    /** Returns a line for each host directory that several VMs write to. Containers on one host share their locks. */
    public List<String> warnings() {
        Map<Path, List<VmSpec>> writers = new TreeMap<>();
        vms.forEach(vm -> vm.extras().folders().stream()
                .filter(folder -> !folder.readOnly())
                .forEach(folder -> writers.computeIfAbsent(Path.of(folder.folder()), key -> new ArrayList<>())
                        .add(vm)));
        List<String> lines = new ArrayList<>();
        writers.forEach((directory, own) -> {
            List<VmSpec> all = writers.keySet().stream()
                    .filter(directory::startsWith)
                    .flatMap(outer -> writers.get(outer).stream())
                    .distinct()
                    .toList();
            if (all.size() > 1 && all.stream().anyMatch(vm -> vm.hypervisor() != Hypervisor.CONTAINER)) {
                lines.add(
                        "warning: " + all.get(0).name() + " and " + all.get(1).name() + " both write to " + directory
                                + ". File locks do not reach another VM there, so SQLite and other programs can lose data. Use a shared volume, or '--binds volumes' for a Compose file");
            }
        });
        return lines;
    }
}
