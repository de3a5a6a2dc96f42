package dev.stardust.vm.storage;

import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.storage.mirror.HostMirrors.Hold;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Acts on the mirrors of all disks and volumes of one VM. Methods block. */
public record VmMirrors(HostMirrors mirrors, ResolvedSpec vm) {
    /** Several holds that are closed together. */
    public static final class Holds implements AutoCloseable {
        private final List<Hold> all = new ArrayList<>();

        private Holds() {}

        @Override
        public void close() {
            all.forEach(Hold::close);
        }
    }

    @FunctionalInterface
    private interface Step {
        void on(String name, Hold hold) throws IOException;
    }

    private static Holds holding(HostMirrors mirrors, List<String> names, Step step) throws IOException {
        Holds holds = new Holds();
        try {
            for (String name : names) {
                Hold hold = mirrors.hold(name);
                holds.all.add(hold);
                step.on(name, hold);
            }
        } catch (IOException | RuntimeException e) {
            holds.close();
            throw e;
        }
        return holds;
    }

    private Stream<VolumeMount> writtenVolumes() {
        return vm.extras().volumes().stream().filter(volume -> !volume.readOnly());
    }

    /** Lets the mirrors of the volumes find the VM's worker. Does not block. */
    public void announce() {
        writtenVolumes().forEach(volume -> mirrors.usedBy(volume.name(), vm.name()));
    }

    /**
     * Holds the disks and volumes until a machine has opened them.
     *
     * @param acquires false for an incoming migration, whose source is still the primary
     */
    public Holds holdForStart(boolean acquires) throws IOException {
        if (acquires) {
            mirrors.catchUpIf(vm.extras().replicatesDisks()
                    || vm.extras().volumes().stream().anyMatch(volume -> volume.replicated() != null));
        }
        return holding(mirrors, Mirrors.namesOf(vm), (name, hold) -> {
            announce(); // Without a hold, the host could forget the writer of a new volume.
            if (acquires && mirrors.knows(name) && !mirrors.isReadOnlyCopy(name)) {
                hold.acquire();
            }
        });
    }

    /** Keeps repairs away from the files of a stopped VM. */
    public Holds hold() throws IOException {
        return holding(mirrors, Mirrors.namesOf(vm), (name, hold) -> {});
    }

    /** Brings the data of a stopped VM that has just moved here to its home. */
    public static void acquire(HostMirrors mirrors, List<String> names) throws IOException {
        holding(mirrors, names, (name, hold) -> hold.acquire()).close();
    }

    /** Whether the VM belongs on this host, but the files at its home are not those of its mirrors. */
    public boolean isAwayFromHome() {
        return Mirrors.namesOf(vm).stream().anyMatch(mirrors::isAwayFromHome);
    }

    /** Returns the mirrors that the VM's worker writes to. */
    public List<String> written() {
        return Stream.concat(
                        DiskReplicas.disksOf(vm).stream().map(disk -> DiskReplicas.name(vm, disk)),
                        writtenVolumes().map(VolumeMount::name))
                .filter(mirrors::isMirrored)
                .toList();
    }

    /** Gives the worker of a guest that has migrated here its disks. */
    public void awaitWorker() throws IOException {
        announce();
        mirrors.awaitWorkers(written());
    }

    /** Keeps the copies in a VM's directory as standby copies, and holds them while the directory is deleted. */
    public static Holds vacateDisks(HostMirrors mirrors, String vm) throws IOException {
        return holding(mirrors, mirrors.disksOf(vm), (name, hold) -> hold.vacate());
    }

    /** Deletes the mirrors of a VM's own disks, apart from some. */
    public static void forgetDisks(HostMirrors mirrors, String vm, List<String> kept) throws IOException {
        List<String> names = mirrors.disksOf(vm).stream()
                .filter(name -> !kept.contains(name))
                .toList();
        holding(mirrors, names, (name, hold) -> hold.forget(null)).close();
    }
}
