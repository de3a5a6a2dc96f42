package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.machine.SavedMemories;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The saved memory that a VM resumes from, which may still be loading while the VM runs. */
record SavedMemoryHook(HostServices host) implements VmHook {
    private static final Logger LOG = LoggerFactory.getLogger(SavedMemoryHook.class);

    private static Set<String> usedBy(Stream<VmRecord> vms) {
        return vms.flatMap(vm -> SavedState.of(vm.spec()).stream())
                .map(SavedState::memory)
                .collect(Collectors.toSet());
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        SavedMemories memories = host.memories();
        if (machine.replacesMachine) {
            memories.release(machine.directory);
        }
        if (!machine.hasGuest) {
            return;
        }
        if (machine.source instanceof StartSource.Wake wake) {
            machine.memory = wake.memory();
        } else if (machine.source instanceof StartSource.Restore restore) {
            machine.memory = machine.loadsLazily && !machine.copiesMemory()
                    ? memories.lazyMemory(restore.saved(), machine.directory, machine.isAlone())
                    : memories.memory(restore.saved());
        } else if (machine.source instanceof StartSource.IncomingMigration migration) {
            String base = migration.base().isEmpty()
                    ? null
                    : memories.memory(migration.base().get());
            machine.memory = migration.postCopy()
                    ? PostCopyMemory.create(machine.directory, machine.spec, base == null ? null : Path.of(base))
                    : base;
        }
    }

    @Override
    public void expect(VmRecord vm, boolean postCopy) throws IOException {
        Optional<SavedState> base = SavedState.of(vm.spec());
        if (base.isPresent()) {
            host.memories().memory(base.get());
        }
    }

    @Override
    public void removeLeftovers(List<VmRecord> running) {
        try {
            host.memories().removeLeftovers(usedBy(running.stream()));
        } catch (IOException e) {
            LOG.warn("cannot delete an unused memory file: {}", e.toString());
        }
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        next.run();
        if (SavedMemories.isLazy(host.directory(vm.name()))
                && vm.state() != VmState.STARTING
                && host.workers().machine(vm.name()).isEmpty()) {
            host.memories().release(host.directory(vm.name()));
        }
        if (vm.state().rests()) {
            evictUnused();
        }
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        host.memories().release(host.directory(vm));
        next.run();
        evictUnused();
    }

    /** A stopped VM fetches its saved memory again, if it still needs it. */
    private void evictUnused() throws IOException {
        host.memories()
                .evict(() -> usedBy(host.records().all().values().stream()
                        .filter(vm -> !vm.state().rests())));
    }
}
