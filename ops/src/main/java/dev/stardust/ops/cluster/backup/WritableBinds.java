package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.setup.ShellText;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.state.VmEntry;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The host paths that VMs can write to. No backup contains their data, so a backup is complete only if the user has
 * excluded each of them.
 *
 * @param writers the names of the VMs, by host path
 */
record WritableBinds(NavigableMap<String, SortedSet<String>> writers) {
    static WritableBinds of(Collection<VmEntry> vms) {
        NavigableMap<String, SortedSet<String>> writers = new TreeMap<>();
        for (VmEntry vm : vms) {
            // A VM that was restored to a snapshot gets the binds of its revision back at its next boot.
            Stream.of(vm.spec(), vm.asMade().spec())
                    .flatMap(spec -> spec.extras().folders().stream())
                    .filter(bind -> !bind.readOnly())
                    .forEach(bind -> writers.computeIfAbsent(bind.folder(), path -> new TreeSet<>())
                            .add(vm.spec().name()));
        }
        return new WritableBinds(writers);
    }

    /** Fails with USAGE if a bind could not have one of these host paths. */
    static void requireValid(List<String> paths) {
        for (String path : paths) {
            String problem = BindMount.wrongDirectory(path);
            if (!problem.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.USAGE, "cannot exclude the bind '" + Names.printable(path) + "': " + problem);
            }
        }
    }

    /** A path excludes only the bind of that path, so that a later bind below it is not lost unnoticed. */
    WritableBinds without(Collection<String> excluded) {
        NavigableMap<String, SortedSet<String>> rest = new TreeMap<>(writers);
        excluded.forEach(rest::remove);
        return new WritableBinds(rest);
    }

    boolean isEmpty() {
        return writers.isEmpty();
    }

    /** Returns a text like {@code the writable binds /a (VM db), /b (VMs db, web)}. */
    String describe() {
        return (writers.size() == 1 ? "the writable bind " : "the writable binds ")
                + writers.entrySet().stream()
                        .map(bind -> bind.getKey() + (bind.getValue().size() == 1 ? " (VM " : " (VMs ")
                                + String.join(", ", bind.getValue()) + ")")
                        .collect(Collectors.joining(", "));
    }

    /** Returns why a backup without these binds is incomplete, and the remedies; empty if there are no binds. */
    Optional<String> problem() {
        return isEmpty()
                ? Optional.empty()
                : Optional.of("it lacks the data in " + describe()
                        + ". Move that data to volumes, for a Compose project with 'stardust deploy --binds volumes'."
                        + " Or back it up yourself, and add "
                        + writers.keySet().stream()
                                .map(path -> "--exclude-bind " + ShellText.quote(path))
                                .collect(Collectors.joining(" ")));
    }
}
