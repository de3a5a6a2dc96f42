package dev.stardust.vm.spec;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Finds two VMs of one deployment that would write to the same files of a host, so that the deploy can refuse before it starts any. */
public final class BindWriters {
    public static final String DANGER =
            "file locks do not reach another VM, so SQLite and other programs would lose data";

    private record Writer(String vm, boolean hostLocks, RunPolicy rules, BindMount mount) {}

    /** Two VMs that both write to a path of the host. */
    public record Conflict(String first, String second, String path) {
        @Override
        public String toString() {
            return first + " and " + second + " cannot both write to " + path + ": " + DANGER;
        }
    }

    private final List<Writer> writers = new ArrayList<>();
    private final List<RunPolicy> vms = new ArrayList<>();

    public void add(String vm, Hypervisor hypervisor, RunPolicy rules, MachineOptions extras) {
        vms.add(rules);
        extras.folders().stream()
                .filter(BindMount::needsLocks)
                .forEach(mount -> writers.add(new Writer(vm, hypervisor.sharesHostLocks(), rules, mount)));
    }

    /** A job and the VMs that depend on it take turns, so they do not conflict. */
    public Optional<Conflict> firstConflict() {
        StartOrder order = new StartOrder(vms.stream());
        for (int i = 0; i < writers.size(); i++) {
            Writer second = writers.get(i);
            for (Writer first : writers.subList(0, i)) {
                if (excludes(first, second)
                        && !order.finishesBefore(first.rules, second.rules)
                        && !order.finishesBefore(second.rules, first.rules)) {
                    String one = first.mount.folder();
                    String other = second.mount.folder();
                    return Optional.of(new Conflict(first.vm, second.vm, one.length() > other.length() ? one : other));
                }
            }
        }
        return Optional.empty();
    }

    private static boolean excludes(Writer one, Writer other) {
        return !(one.hostLocks && other.hostLocks) && !one.vm.equals(other.vm) && one.mount.excludes(other.mount);
    }
}
