package dev.stardust.chaos;

import static java.util.Map.entry;
import static java.util.stream.Collectors.toCollection;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Finds the classes that rename files, for {@link ArchitectureTest}. Every copy of {@code AtomicWrite} needs a rename. */
final class FileRenames {
    private static final Set<String> METHODS = Set.of("java.nio.file.Files.move", "java.io.File.renameTo");

    private static final Map<String, String> REASONS = Map.ofEntries(
            entry("AtomicWrite", "is the helper"),
            entry("SerialLog", "its module cannot use the helper"),
            entry("SerialLogTimes", "its module cannot use the helper"),
            entry("BackgroundNode", "rotates a log"),
            entry("ClusterSession", "sets the Raft directory of another cluster aside"),
            entry("KeyFile", "sets an unusable key aside"),
            entry("SharedLimits", "sets a mapped file aside while its directory is emptied"),
            entry("Leftovers", "sets unused files aside"),
            entry("MemoryStart", "sets a save without a key aside"),
            entry("DirectorySwap", "moves the entries of a VM's directory"),
            entry("HostVolumes", "renames directories"),
            entry("MoveJournal", "renames a directory"),
            entry("PageOffers", "renames a directory"),
            entry("Placeholders", "renames directories"),
            entry("SleepImage", "renames a directory"),
            entry("Snapshotter", "renames a directory"),
            entry("SpareMachines", "renames a directory"),
            entry("ComposeSetup", "renames the output of another program"),
            entry("DebianPackages", "renames the output of another program"));

    private FileRenames() {}

    static Set<String> allowed() {
        return new TreeSet<>(REASONS.keySet());
    }

    /** Returns the simple names of the outermost classes. */
    static Set<String> in(List<JavaClass> product) {
        return product.stream()
                .filter(type -> type.getAccessesFromSelf().stream().anyMatch(FileRenames::renames))
                .map(type -> type.getName().replaceAll("^.*\\.|\\$.*", ""))
                .collect(toCollection(TreeSet::new));
    }

    private static boolean renames(JavaAccess<?> access) {
        return METHODS.contains(access.getTargetOwner().getName() + "." + access.getName());
    }
}
