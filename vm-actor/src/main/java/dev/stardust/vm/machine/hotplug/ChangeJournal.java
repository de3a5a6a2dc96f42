package dev.stardust.vm.machine.hotplug;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.HotplugOps;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Holds the spec that a VM has after the hotplug step in progress. A node that is killed between the worker's change
 * and the VM's record finds the result here.
 *
 * @param records the directory of the host's VM records
 */
public record ChangeJournal(Path records) {
    private static final String KIND = "stardust-change";
    private static final int VERSION = 1;

    void write(ResolvedSpec next) throws IOException {
        SealedJson.writeSecret(file(next.name()), KIND, VERSION, next);
    }

    /** Returns whether a change of the VM has started and not finished. */
    boolean isOpen(String vm) {
        return Files.exists(file(vm));
    }

    /** Forgets the last step. */
    void close(String vm) throws IOException {
        Files.deleteIfExists(file(vm));
    }

    /** Returns the spec of a running machine if it has made a step that {@code recorded} lacks. Blocks. */
    public Optional<ResolvedSpec> unrecorded(ResolvedSpec recorded, RemoteMachine machine) throws IOException {
        if (recorded.extras().hardware() == null || !isOpen(recorded.name())) {
            return Optional.empty();
        }
        HotplugOps.Status actual = LiveVm.status(machine);
        return Optional.of(SealedJson.read(file(recorded.name()), KIND, VERSION, ResolvedSpec.class))
                .filter(next -> describes(next, actual) && !describes(recorded, actual));
    }

    static boolean describes(ResolvedSpec spec, HotplugOps.Status machine) {
        return spec.extras().hardware().layout().equals(machine.layout())
                && HostDisks.serials(spec).equals(machine.disks());
    }

    private Path file(String vm) {
        return records.resolve(vm).resolve("change.json");
    }
}
